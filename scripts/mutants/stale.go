package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
)

// checkFresh returns an error that names every stale mutant. A mutant is stale if its text is not
// in its file exactly once, or if one of its tests is gone. That is no fault of the program, so it
// is checked together with the sources, and not by go test.
func checkFresh(root string, all []mutant) error {
	var stale []error
	for _, m := range all {
		_, err := m.source(root)
		if err == nil {
			err = m.checkTests(root)
		}
		if err != nil {
			stale = append(stale, fmt.Errorf("%q is stale: %w", m.name, err))
		}
	}
	return errors.Join(stale...)
}

// checkTests returns an error unless one package has all the tests that the mutant names.
func (m *mutant) checkTests(root string) error {
	dir, err := m.testDir(root)
	if err != nil {
		return err
	}
	path := filepath.Join(root, dir)
	tests, err := testsBelow(path)
	if err != nil {
		return err
	}
	for _, name := range m.testNames() {
		if !slices.Contains(tests, testFunction{name, path}) {
			return fmt.Errorf("%s has no test %q", dir, name)
		}
	}
	return nil
}
