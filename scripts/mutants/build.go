package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Compiling a mutant and all that imports it takes far longer than testing it. So the mutants of
// function bodies are compiled together. Each becomes a copy of its function, which the original
// calls if a variable is set, and the linker sets one of these variables.

// A build holds the flags of go test that switch one mutant on.
type build struct{ overlay, ldflags string }

// prepareBuilds writes overlays below temp, and returns the build of each mutant. A shared build
// inlines less, so it does not suit tests that count allocations.
func prepareBuilds(root, temp string, all []mutant, mayShare bool) ([]build, error) {
	builds := make([]build, len(all))
	sharedOverlay := filepath.Join(temp, "shared.json")
	files := map[string]*sharedFile{}
	for i, m := range all {
		mutated, err := m.source(root)
		if err != nil {
			return nil, err
		}
		file := filepath.Join(root, m.file)
		if files[file] == nil {
			if files[file], err = readSharedFile(file); err != nil {
				return nil, err
			}
		}
		name := fmt.Sprint("mutant", i)
		if mayShare && files[file].add(name, mutated) {
			builds[i] = build{sharedOverlay, fmt.Sprintf("-X kvsh/%s.%sSwitch=on", path.Dir(m.file), name)}
			continue
		}
		builds[i] = build{overlay: filepath.Join(temp, name+".json")}
		if err := writeOverlay(builds[i].overlay, map[string]string{file: mutated}); err != nil {
			return nil, err
		}
	}
	sources := map[string]string{}
	for file, shared := range files {
		sources[file] = shared.source()
	}
	return builds, writeOverlay(sharedOverlay, sources)
}

// writeOverlay writes a file for go build -overlay, which replaces files with the given sources.
func writeOverlay(overlay string, sources map[string]string) error {
	replacements := map[string]string{}
	for file, source := range sources {
		replacement := fmt.Sprintf("%s.%d.go", overlay, len(replacements))
		if err := os.WriteFile(replacement, []byte(source), 0o600); err != nil {
			return err
		}
		replacements[file] = replacement
	}
	list, err := json.Marshal(map[string]any{"Replace": replacements})
	if err != nil {
		return err
	}
	return os.WriteFile(overlay, list, 0o600)
}

// A sharedFile is a Go file with any number of mutants that are switched off.
type sharedFile struct {
	original string
	tree     *ast.File
	inserts  map[int]string // by offset in the original
}

func readSharedFile(file string) (*sharedFile, error) {
	original, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	tree, err := parser.ParseFile(token.NewFileSet(), file, original, parser.SkipObjectResolution)
	return &sharedFile{string(original), tree, map[int]string{}}, err
}

func (f *sharedFile) offset(pos token.Pos) int { return int(pos - f.tree.FileStart) }

// add adds a mutant, given the whole file with it, and reports whether that was possible.
func (f *sharedFile) add(name, mutated string) bool {
	for _, declaration := range f.tree.Decls {
		fn, ok := declaration.(*ast.FuncDecl)
		if !ok || fn.Body == nil {
			continue
		}
		bodyStart := f.offset(fn.Body.Lbrace) + 1
		body, isSameBefore := strings.CutPrefix(mutated, f.original[:bodyStart])
		body, isSameAfter := strings.CutSuffix(body, f.original[f.offset(fn.Body.Rbrace):])
		call, canForward := forward(fn, name)
		if !isSameBefore || !isSameAfter || !canForward {
			continue
		}
		if strings.Contains(body, "recover()") { // It has no effect one call deeper.
			return false
		}
		beforeName := f.original[f.offset(fn.Pos()):f.offset(fn.Name.Pos())]
		afterName := f.original[f.offset(fn.Name.End()):bodyStart]
		f.inserts[bodyStart] += fmt.Sprintf(`if %sSwitch != "" { %s };`, name, call)
		f.inserts[len(f.original)] += fmt.Sprintf("\nvar %sSwitch string\n%s}\n", name, beforeName+name+afterName+body)
		return true
	}
	return false
}

func (f *sharedFile) source() string {
	source := f.original
	for _, offset := range slices.Backward(slices.Sorted(maps.Keys(f.inserts))) {
		source = source[:offset] + f.inserts[offset] + source[offset:]
	}
	return source
}

// forward returns statements that pass the arguments of fn to the named function, and then return.
// There are none if fn is generic, or has a parameter or a receiver without a name.
func forward(fn *ast.FuncDecl, name string) (statements string, ok bool) {
	receiver, arguments := namesIn(fn.Recv), namesIn(fn.Type.Params)
	if fn.Type.TypeParams != nil || slices.Contains(receiver, "_") || slices.Contains(arguments, "_") {
		return "", false
	}
	call := strings.Join(append(receiver, name), ".") + "(" + strings.Join(arguments, ", ") + ")"
	if fn.Type.Results == nil {
		return call + "; return", true
	}
	return "return " + call, true
}

// namesIn returns parameters as the arguments of a call, with _ for one that has no name.
func namesIn(parameters *ast.FieldList) (names []string) {
	if parameters == nil {
		return nil
	}
	for _, field := range parameters.List {
		if len(field.Names) == 0 {
			names = append(names, "_")
		}
		_, isVariadic := field.Type.(*ast.Ellipsis)
		for _, name := range field.Names {
			if isVariadic && name.Name != "_" {
				names = append(names, name.Name+"...")
			} else {
				names = append(names, name.Name)
			}
		}
	}
	return names
}
