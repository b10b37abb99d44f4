package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// An overlay maps the absolute path of a source file to the text that a build uses instead. An empty text removes the file.
type overlay map[string]string

// write stores the overlay in dir, and returns the argument for the -overlay flag of go build.
func (o overlay) write(dir string) (string, error) {
	replace := map[string]string{}
	for path, text := range o {
		if text == "" {
			replace[path] = ""
			continue
		}
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, list, 0o600)
}
