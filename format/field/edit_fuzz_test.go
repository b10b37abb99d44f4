package field

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// FuzzLocateName compares the shortcut with the general search.
func FuzzLocateName(f *testing.F) {
	for _, doc := range []string{`{}`, ` {"a":1, "\u0061" : [2] , "b":{"a":3}} `, `{"b":"}"}` + "\n", `{"a":1} x`, `{"a":`, `[1]`, `{"":1}`} {
		for _, name := range []string{"a", "", "b.a", `"a"`, "0"} {
			f.Add([]byte(doc), name)
		}
	}
	f.Fuzz(func(t *testing.T, doc []byte, name string) {
		got, ok := locateName(doc, "."+name)
		if !ok {
			return
		}
		got.last = member{}
		if want, err := locatePath(doc, "."+name); err != nil || got != want {
			t.Errorf("locateName(%q, %q) = %+v, want %+v, %v", doc, name, got, want, err)
		}
	})
}

// FuzzCutPath checks that any name can be given in quotes, before any value.
func FuzzCutPath(f *testing.F) {
	f.Add("a=b", `c="d"=`)
	f.Add(`"=\`, "")
	f.Add(`a."b`, `"`)
	f.Fuzz(func(t *testing.T, name, value string) {
		if path, rest, found := CutPath(name); (found && path+"="+rest != name) || (!found && path != name) {
			t.Errorf("CutPath(%q) = %q, %q, %v", name, path, rest, found)
		}
		if !utf8.ValidString(name) {
			return
		}

		paths := []string{string(Quote(name)), "a." + string(Quote(name)) + ".b"}
		if !strings.ContainsAny(name, `="`) {
			paths = append(paths, name)
		}
		for _, path := range paths {
			if gotPath, gotValue, _ := CutPath(path + "=" + value); gotPath != path || gotValue != value {
				t.Errorf("CutPath(%q) = %q, %q, want %q, %q", path+"="+value, gotPath, gotValue, path, value)
			}
		}
	})
}
