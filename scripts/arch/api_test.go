package arch

import (
	"cmp"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Parameters and results may get other names, and a single result may lose its name.
var (
	parameter = regexp.MustCompile(`([(,] ?)\w+ ([\w*\[.])`)
	qualified = regexp.MustCompile(`\w+\.\w+`)
	single    = regexp.MustCompile(`\) \(([\w.*\[\]]+)\)`)
)

// exported returns a line for each thing of a package that another program can use. The line of an
// interface has all methods, because another program may implement it.
func exported(p *types.Package) (lines []string) {
	name := func(p *types.Package) string { return p.Name() }
	add := func(format string, args ...any) {
		line := fmt.Sprintf(format, args...)
		for line != parameter.ReplaceAllString(line, "$1$2") {
			line = parameter.ReplaceAllString(line, "$1$2")
		}
		lines = append(lines, p.Path()+": "+single.ReplaceAllString(line, ") $1"))
	}
	for _, n := range p.Scope().Names() {
		o := p.Scope().Lookup(n)
		if !o.Exported() || !isStable(p.Path(), n) {
			continue
		}
		t, isType := o.(*types.TypeName)
		if !isType {
			if c, ok := o.(*types.Const); ok {
				add("const %s = %s", n, c.Val().ExactString())
			}
			add("%s", types.ObjectString(o, name))
			continue
		}
		if s, ok := t.Type().Underlying().(*types.Struct); ok {
			add("type %s struct", n)
			for f := range s.Fields() {
				if f.Exported() {
					add("%s.%s %s", n, f.Name(), types.TypeString(f.Type(), name))
				}
			}
		} else {
			add("type %s %s", n, types.TypeString(t.Type().Underlying(), name))
		}
		if types.IsInterface(t.Type()) {
			continue
		}
		for m := range types.NewMethodSet(types.NewPointer(t.Type())).Methods() {
			if m.Obj().Exported() && !isFromStandardLibrary(m.Obj()) {
				add("%s.%s %s", n, m.Obj().Name(), types.TypeString(m.Type(), name))
			}
		}
	}
	return lines
}

// isFromStandardLibrary reports whether a method was promoted from an embedded type such as os.File. Such methods vary with
// the version of Go, and the line of the embedded field covers them.
func isFromStandardLibrary(method types.Object) bool {
	return method.Pkg() != nil && !strings.HasPrefix(method.Pkg().Path(), module+"/")
}

// TestExportedAPI: the public packages export exactly what api.txt lists. Nothing in the list may change, and a new name has
// to be added to it on purpose, because it cannot be removed after the next release.
func TestExportedAPI(t *testing.T) {
	text, err := os.ReadFile("api.txt")
	if err != nil {
		t.Fatal(err)
	}
	promised := strings.Split(strings.TrimSpace(string(text)), "\n")
	compiled := compile(t, public...)
	var now []string
	targets := map[string]string{} // of aliases: a type may move to another package and keep its old name too
	for _, path := range public {
		p, err := compiled.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		now = append(now, exported(p)...)
		for _, n := range p.Scope().Names() {
			if o, isType := p.Scope().Lookup(n).(*types.TypeName); isType && o.IsAlias() {
				to := types.Unalias(o.Type()).(*types.Named).Obj()
				targets[p.Name()+"."+n] = to.Pkg().Name() + "." + to.Name()
			}
		}
	}
	for _, lines := range [][]string{promised, now} {
		for i := range lines {
			lines[i] = qualified.ReplaceAllStringFunc(lines[i], func(name string) string { return cmp.Or(targets[name], name) })
		}
	}
	for _, line := range promised {
		if !slices.Contains(now, line) {
			t.Errorf("other programs use what is gone or has changed: %s", line)
		}
	}
	for _, line := range now {
		if !slices.Contains(promised, line) {
			t.Errorf("unexport this name or move it under internal; if other programs need it, add this line to api.txt:\n%s", line)
		}
	}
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
