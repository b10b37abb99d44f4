package arch

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestExportedAPI: api.txt lists exactly the names that docs/go.md and the examples show, with the
// types that they need, and each line of it still holds. Other exported names are free to change.
func TestExportedAPI(t *testing.T) {
	files := token.NewFileSet()
	examples, imports := parseExamples(t, files)
	compiled := compile(t, slices.Concat(public, imports)...)
	names := exportedNames(t, compiled)

	shown := objectSet{}
	for _, example := range examples {
		info := types.Info{Uses: map[*ast.Ident]types.Object{}}
		config := types.Config{Importer: compiled}
		if _, err := config.Check("example", files, []*ast.File{example}, &info); err != nil {
			t.Fatal(err)
		}
		for _, object := range info.Uses {
			shown.add(object)
		}
	}
	for section := range strings.SplitSeq(readFile(t, "../../docs/go.md"), "\n## ") {
		shown.addSection(section, names)
	}
	shown.addWhatStoresNeed(t, names)

	promised := strings.Split(strings.TrimSpace(readFile(t, "api.txt")), "\n")
	isShown := map[string]bool{} // has the line of every exported name
	for _, n := range names {
		isShown[n.line] = shown[n.object] && (n.owner == nil || shown[n.owner])
		if isShown[n.line] && !slices.Contains(promised, n.line) {
			t.Errorf("the manual shows this name, so add its line to api.txt:\n%s", n.line)
		}
	}
	for _, line := range promised {
		if isStillShown, exists := isShown[line]; !exists {
			t.Errorf("other programs use what is gone or has changed:\n%s", line)
		} else if !isStillShown {
			t.Errorf("the manual does not show this name, so show it, or remove its line from api.txt:\n%s", line)
		}
	}
}

// parseExamples returns the example files, each of which compiles by itself, and their imports.
func parseExamples(t *testing.T, files *token.FileSet) (examples []*ast.File, imports []string) {
	for _, path := range glob(t, "../../engine/*/example_test.go", "../doctest/testdata/notes/*.go") {
		example, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		examples = append(examples, example)
		for _, spec := range example.Imports {
			imports = append(imports, strings.Trim(spec.Path.Value, `"`))
		}
	}
	return examples, imports
}

// An apiName is an exported name of a public package, or an exported field or method of its types.
type apiName struct {
	object types.Object
	owner  types.Object // the type that has the field or method; nil for other names
	line   string       // as in api.txt
}

// Parameters and results may get other names, and a single result may lose its name.
var (
	parameter = regexp.MustCompile(`([(,] ?)\w+ ([\w*\[.])`)
	single    = regexp.MustCompile(`\) \(([\w.*\[\]]+)\)`)
)

// exportedNames returns the names of the public packages. The line of an interface has all its
// methods, because another program may implement it.
func exportedNames(t *testing.T, compiled types.Importer) (names []apiName) {
	qualifier := (*types.Package).Name
	for _, path := range public {
		add := func(object, owner types.Object, format string, args ...any) {
			line := fmt.Sprintf(format, args...)
			for parameter.MatchString(line) {
				line = parameter.ReplaceAllString(line, "$1$2")
			}
			names = append(names, apiName{object, owner, path + ": " + single.ReplaceAllString(line, ") $1")})
		}

		p, err := compiled.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range slices.DeleteFunc(p.Scope().Names(), func(name string) bool { return !token.IsExported(name) }) {
			switch o := p.Scope().Lookup(name).(type) {
			case *types.Const:
				add(o, nil, "%s = %s", types.ObjectString(o, qualifier), o.Val().ExactString())
			case *types.TypeName:
				definition := types.TypeString(o.Type().Underlying(), qualifier)
				if strings.HasPrefix(definition, "struct{") {
					definition = "struct"
				}
				add(o, nil, "type %s %s", name, definition)
				for _, m := range members(o.Type()) {
					add(m, o, "%s.%s %s", name, m.Name(), types.TypeString(m.Type(), qualifier))
				}
			default:
				add(o, nil, "%s", types.ObjectString(o, qualifier))
			}
		}
	}
	return names
}

// members returns the exported fields and methods of a type, or nothing for an interface.
func members(t types.Type) (all []types.Object) {
	if s, ok := t.Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			all = append(all, field)
		}
	}
	for method := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		all = append(all, method.Obj())
	}
	return slices.DeleteFunc(all, func(o types.Object) bool { return !o.Exported() })
}

// An objectSet is a set of names that includes the types that they need.
type objectSet map[types.Object]bool

// add adds a name and the types in its declaration. For an interface, it also adds the fields and
// methods of those types, because an implementation has to use them.
func (s objectSet) add(o types.Object) {
	if s[o] || o.Pkg() == nil || !strings.HasPrefix(o.Pkg().Path(), module+"/") {
		return
	}
	s[o] = true

	declared := o.Type()
	if _, isType := o.(*types.TypeName); isType {
		declared = declared.Underlying()
	}
	for _, needed := range typeNamesIn(declared) {
		s.add(needed)
		if _, isInterface := declared.(*types.Interface); isInterface {
			for _, m := range members(needed.Type()) {
				s.add(m)
			}
		}
	}
}

// typeNamesIn returns the named types that a type is written with, except in the fields of a struct.
func typeNamesIn(t types.Type) (names []types.Object) {
	var parts []types.Type
	switch t := t.(type) {
	case *types.Alias:
		names = append(names, t.Obj())
	case *types.Named:
		names = append(names, t.Obj())
		parts = slices.Collect(t.TypeArgs().Types())
	case *types.Map:
		parts = append(parts, t.Key(), t.Elem())
	case interface{ Elem() types.Type }:
		parts = append(parts, t.Elem())
	case *types.Signature:
		parts = append(parts, t.Params(), t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			parts = append(parts, v.Type())
		}
	case *types.Interface:
		parts = slices.Collect(t.EmbeddedTypes())
		for method := range t.ExplicitMethods() {
			parts = append(parts, method.Type())
		}
	}
	for _, part := range parts {
		names = append(names, typeNamesIn(part)...)
	}
	return names
}

var (
	markdownCode = regexp.MustCompile("(?s)```.*?```|`.*?`")
	selector     = regexp.MustCompile(`\w+(\.\w+)*`)
)

// addSection adds the names in the code of a section of the manual. These are written as
// local.Open or DB.Send. A bare word, such as ErrBusy or ViewAt, is a name of package engine, or a
// field or method of a type that the other names of the section need.
func (s objectSet) addSection(section string, names []apiName) {
	// For "a.b.c", words has "a", "a.b" and "b.c".
	words := map[string]bool{}
	code := strings.Join(markdownCode.FindAllString(section, -1), " ")
	for _, match := range selector.FindAllString(code, -1) {
		prefix := ""
		for word := range strings.SplitSeq(match, ".") {
			words[prefix+word] = true
			prefix = word + "."
		}
	}

	inSection := objectSet{}
	for _, n := range names {
		name, pkg := n.object.Name(), n.object.Pkg().Name()
		isBare := pkg == "engine" && words[name]
		switch {
		case n.owner == nil && (words[pkg+"."+name] || isBare):
			inSection.add(n.object)
		case n.owner != nil && words[n.owner.Name()+"."+name]:
			inSection.add(n.owner)
			inSection.add(n.object)
		}
	}
	for _, n := range names {
		if inSection[n.object] || (inSection[n.owner] && words[n.object.Name()]) {
			s.add(n.object)
		}
	}
}

// addWhatStoresNeed adds the errors and constants of package engine that enginetest uses.
func (s objectSet) addWhatStoresNeed(t *testing.T, names []apiName) {
	var used []string
	for _, path := range glob(t, "../../engine/enginetest/*.go") {
		used = append(used, selector.FindAllString(readFile(t, path), -1)...)
	}
	for _, n := range names {
		isValue := strings.HasPrefix(n.line, "kvsh/engine: const ") || strings.HasPrefix(n.line, "kvsh/engine: var ")
		if isValue && slices.Contains(used, "engine."+n.object.Name()) {
			s.add(n.object)
		}
	}
}

// glob returns the files that match the patterns. Each pattern must match some.
func glob(t *testing.T, patterns ...string) (paths []string) {
	t.Helper()
	for _, pattern := range patterns {
		matches, err := filepath.Glob(pattern)
		if len(matches) == 0 {
			t.Fatalf("Glob(%q) = %v, %v, want some files", pattern, matches, err)
		}
		paths = append(paths, matches...)
	}
	return paths
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// compile returns an importer for some packages and their dependencies.
func compile(t *testing.T, packages ...string) types.Importer {
	t.Helper()
	list := exec.Command("go", append([]string{"list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, packages...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
}
