package repl

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// Two more things are kept beside a history file, under its name with a suffix.
const (
	// scopesSuffix is a directory with one history file for each scope, see EditorOptions.Scope.
	scopesSuffix = ".d"

	// erasedSuffix is a file that grows by a byte whenever commands are erased. It tells running editors to read the
	// history again.
	erasedSuffix = ".erased"
)

// scopeFile returns the history file of a scope. Its name is a hash, because a scope may be long or contain a password.
func scopeFile(historyFile, scope string) string {
	if historyFile == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(scope))
	return filepath.Join(historyFile+scopesSuffix, hex.EncodeToString(sum[:8]))
}

// erasures returns a number that changes when EraseHistory removes commands.
func erasures(historyFile string) int64 {
	info, err := os.Stat(historyFile + erasedSuffix)
	if historyFile == "" || err != nil {
		return 0
	}
	return info.Size()
}

// refreshHistory reads the history again if commands were erased from it, and switches to the current scope.
func (e *lineEditor) refreshHistory() {
	n := erasures(e.HistoryFile)
	erased := n != e.erasures
	e.erasures = n
	if erased || e.history == nil {
		e.history, _ = openHistory(e.HistoryFile)
	}
	if e.Scope == nil {
		e.suggestions = e.history
		return
	}
	scope := e.Scope()
	if erased || e.suggestions == nil || scope != e.scope {
		e.scope = scope
		e.suggestions, _ = openHistory(scopeFile(e.HistoryFile, scope))
	}
}

// EraseHistory removes the commands for which unwanted returns true from a history file and from all its scopes. It
// returns how many it removed from the file itself. Running editors drop them before they read their next line.
func EraseHistory(historyFile string, unwanted func(command string) bool) (int, error) {
	erased, err := eraseFrom(historyFile, unwanted)
	total := erased
	scopes, dirErr := os.ReadDir(historyFile + scopesSuffix)
	if !errors.Is(dirErr, os.ErrNotExist) {
		err = errors.Join(err, dirErr)
	}
	for _, scope := range scopes {
		n, scopeErr := eraseFrom(filepath.Join(historyFile+scopesSuffix, scope.Name()), unwanted)
		total, err = total+n, errors.Join(err, scopeErr)
	}
	if total == 0 {
		return 0, err
	}
	f, openErr := os.OpenFile(historyFile+erasedSuffix, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if openErr != nil {
		return erased, errors.Join(err, openErr)
	}
	_, writeErr := f.WriteString("\n")
	return erased, errors.Join(err, writeErr, f.Close())
}

// eraseFrom is EraseHistory for one file, which need not exist. It rewrites the file in place, because other editors
// lock that very file.
func eraseFrom(name string, unwanted func(command string) bool) (erased int, err error) {
	f, err := openLocked(name, os.O_RDWR)
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	if err != nil {
		return 0, err
	}
	var kept []byte
	decode := entryDecoder()
	for line := range bytes.Lines(text) {
		if unwanted(decode.Replace(string(bytes.TrimRight(line, " \n")))) {
			erased++
		} else {
			kept = append(kept, line...)
		}
	}
	if erased == 0 {
		return 0, nil
	}
	if _, err := f.WriteAt(kept, 0); err != nil {
		return 0, err
	}
	return erased, errors.Join(f.Truncate(int64(len(kept))), f.Sync())
}
