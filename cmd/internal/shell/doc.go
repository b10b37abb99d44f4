// Package shell runs lines of commands, from a script or from the interactive prompt. It includes the dot commands, such
// as .open, and tab completion, both at the kvsh prompt and for bash, zsh and fish.
package shell
