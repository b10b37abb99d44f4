// Package completions connects kvsh to the tab completion of bash, zsh and fish. It has a script
// for each of these shells, and knows how they split a line into words and how bash quotes a word.
// It knows nothing about commands or databases.
//
// The scripts are short. Each passes the line up to the cursor to kvsh, as it was typed, and
// inserts the candidates that kvsh returns. No part of the line is evaluated, and a database key
// reaches kvsh with its bytes unchanged.
//
// Other programs should not use this package.
package completions

import "embed"

//go:embed kvsh.bash kvsh.zsh kvsh.fish
var scripts embed.FS

// Script returns the completion script for bash, zsh or fish. ok is false for any other shell.
func Script(shell string) (text string, ok bool) {
	script, err := scripts.ReadFile("kvsh." + shell)
	return string(script), err == nil
}
