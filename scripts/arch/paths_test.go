package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// lexicalFuncs are the functions of filepath and path that remove ".." without looking at links.
var lexicalFuncs = []string{"Abs", "Clean", "Dir", "Join"}

// lexicalFiles are the only files of the programs that may call lexicalFuncs.
var lexicalFiles = []string{
	"docs/render.go", // joins links of the manual
	"engine/ospath/ospath.go",
	"engine/vfs/memory.go", // has no symbolic links
}

func TestOnlyOSPathResolvesPaths(t *testing.T) {
	var linked []string
	for _, p := range list(t) {
		if p.ImportPath == module || p.ImportPath == module+"/cmd/kvsh-remote" {
			linked = slices.Concat(linked, p.Deps, []string{p.ImportPath})
		}
	}

	var found []string
	for _, p := range list(t) {
		if !slices.Contains(linked, p.ImportPath) {
			continue
		}
		for _, name := range slices.Concat(p.GoFiles, p.IgnoredGoFiles) {
			if !strings.HasSuffix(name, "_test.go") && cleansLexically(t, filepath.Join(p.Dir, name)) {
				found = append(found, strings.TrimPrefix(p.ImportPath+"/"+name, module+"/"))
			}
		}
	}

	slices.Sort(found)
	if !slices.Equal(found, lexicalFiles) {
		t.Errorf("the files that use filepath's %v are %v, want %v: use engine/ospath", lexicalFuncs, found, lexicalFiles)
	}
}

func cleansLexically(t *testing.T, file string) bool {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(parsed) {
		selector, ok := node.(*ast.SelectorExpr)
		if !ok || !slices.Contains(lexicalFuncs, selector.Sel.Name) {
			continue
		}
		if pkg, ok := selector.X.(*ast.Ident); ok && (pkg.Name == "filepath" || pkg.Name == "path") {
			return true
		}
	}
	return false
}
