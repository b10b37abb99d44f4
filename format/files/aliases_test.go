package files_test

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"reflect"
	"regexp"
	"testing"

	"kvsh/format/files"
)

// A field or method that is exported in an internal package becomes part of this package's API
// through an alias. It has to be added on purpose, to the comment that go doc shows.
func TestCommentsListMembers(t *testing.T) {
	types := map[string]any{
		"ExportOptions": new(files.ExportOptions), "Format": new(files.Format),
		"ImportOptions": new(files.ImportOptions), "InputError": new(files.InputError),
		"Misreading": new(files.Misreading), "Record": new(files.Record),
		"SQLColumn": new(files.SQLColumn), "SQLTable": new(files.SQLTable), "SQLType": new(files.SQLType),
		"Suggestion": new(files.Suggestion), "TableGuard": new(files.TableGuard),
		"Warning": new(files.Warning), "WarningKind": new(files.WarningKind),
	}
	positions := token.NewFileSet()
	var sources []*ast.File
	for _, name := range []string{"aliases.go", "formats.go", "import.go", "import_options.go", "notation.go"} {
		source, err := parser.ParseFile(positions, name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		sources = append(sources, source)
	}
	docs, err := doc.NewFromFiles(positions, sources, "kvsh/format/files")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range docs.Types {
		if _, isElsewhere := d.Decl.Specs[0].(*ast.TypeSpec).Type.(*ast.SelectorExpr); !isElsewhere {
			continue
		}
		if types[d.Name] == nil {
			t.Fatalf("add %s to this test", d.Name)
		}
		shown := d.Doc
		for _, method := range d.Methods {
			shown += "\t" + method.Name + "()\n"
		}
		for _, member := range exportedMembers(reflect.TypeOf(types[d.Name])) {
			if !regexp.MustCompile(`(?m)^\t(\w+, )*` + member + `\b`).MatchString(shown) {
				t.Errorf("go doc does not list %s.%s: unexport it, or add it to the comment", d.Name, member)
			}
		}
	}
}

// exportedMembers returns the names of the exported fields and methods that a pointer gives access
// to.
func exportedMembers(pointer reflect.Type) (names []string) {
	for method := range pointer.Methods() {
		names = append(names, method.Name)
	}
	if pointer.Elem().Kind() != reflect.Struct {
		return names
	}
	for field := range pointer.Elem().Fields() {
		if field.IsExported() {
			names = append(names, field.Name)
		}
	}
	return names
}
