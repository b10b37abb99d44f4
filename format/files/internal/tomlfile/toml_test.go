package tomlfile_test

import (
	"fmt"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

var named = files.ImportOptions{Name: "a.toml"}

func TestTOML(t *testing.T) {
	for _, test := range []struct{ file, want string }{
		{"z = 1.10\nid = 123456789012345678901234567890\nmask = 0xFF\ndir = 'a\\b'", `z=1.10 id=123456789012345678901234567890 mask=0xFF dir=a\b`},
		{"[b]\nz = 1.10\nday = 1979-05-27 07:32:00z\nn = [1_000, +1, -inf, true, '1']", `b={"z":1.10,"day":"1979-05-27 07:32:00z","n":["1_000","+1","-inf",true,"1"]}`},
		{"[a.x]\nv = 1\n[b]\n[a]\ny.z = {p.q = 2}", `a={"x":{"v":1},"y":{"z":{"p":{"q":2}}}} b={}`},
		{"[shop]\ncity = \"K\\u00f6ln\"\n[[bin]]\nname = 'tool'", `shop={"city":"Köln"} bin=[{"name":"tool"}]`},
		{"\ufeffa = '''\r\nx\r\ny'''\r\nb = \"\\r\\n\"\r\n", "a=x\ny b=\r\n"},
		{"kvsh = 'end'\nkey = 'k'\nvalue = 1", "kvsh=end key=k value=1"},
		{"a = 1\r\nb = 2\r\na = 3", `error: a.toml:3: bad TOML: "a" is already defined (column 1)`},
		{"[a]\nb = {}\n[a.b.c]", `error: a.toml:3: bad TOML: "b" is already defined (column 4)`},
		{"a = 1\nb = [2023-02-29]", "error: a.toml:2: bad TOML: invalid date or time (column 6)"},
		{"a = 24:00:00", "error: invalid date or time"},
		{"a = 2024-01-01T10:00:00+25:00", "error: invalid date or time"},
		{"a = 1\nb = '\xe9'", "error: a.toml:2: text that is not UTF-8"},
		{"a = [1,\n2", "error: a.toml:2: bad TOML"},
		{"'' = 1", "error: empty key"},
		{"# nothing", "error: the file is empty"},
		{"", "error: the file is empty"},
	} {
		filetest.CheckImport(t, named, test.file, test.want)
	}
	const users = "[[user]]\nid = 1\n[user.home]\ncity = 'Oslo'\n[[user]]\nid = 2"
	filetest.CheckImport(t, files.ImportOptions{Format: files.TOML, Key: "id"}, users, `1={"home":{"city":"Oslo"}} 2={}`)
}

func TestTOMLErrorsShowNoValue(t *testing.T) {
	for value, want := range map[string]string{
		"Qx":         "expected a value; text needs quotes (column 6)",
		"Ωx":         "expected a value; text needs quotes (column 6)",
		"tQx":        "expected a value; text needs quotes (column 6)",
		"nQx":        "expected a value; text needs quotes (column 6)",
		"7Qx":        "strings must be quoted (column 7)",
		"-Qx":        "expected digit (column 7)",
		"[,Qx]":      "expected value (column 7)",
		"{§Qx}":      "invalid character at start of key (column 7)",
		`"\Qx"`:      "invalid escape character (column 7)",
		`"""\Qx"""`:  "invalid escape character (column 9)",
		"1234-56-78": "invalid date or time (column 6)",
		"'Qx' 'Qx'":  "expected newline (column 11)",
	} {
		_, err := filetest.Imported(t, strings.NewReader("pw = "+value+"\n"), named)
		if want := "a.toml:1: bad TOML: " + want; fmt.Sprint(err) != want {
			t.Errorf("import of the value %s = %v, want %s", value, err, want)
		}
	}
}

func TestTOMLLimits(t *testing.T) {
	const size, depth = 8 << 20, 10_000
	padded := "a = 1\n#" + strings.Repeat("x", size-len("a = 1\n#"))
	filetest.CheckImport(t, named, padded, "a=1")
	filetest.CheckImport(t, named, padded+"x", "error: larger than 8 MiB")

	// Each of these files has n levels below its root table.
	for _, nested := range []func(n int) string{
		func(n int) string { return strings.Repeat("a.", n) + "a = 1" },
		func(n int) string { return "[" + strings.Repeat("a.", n-1) + "a]" },
		func(n int) string { return "[[" + strings.Repeat("a.", n-2) + "a]]" },
		func(n int) string { return "a = " + strings.Repeat("[", n) + strings.Repeat("]", n) },
		func(n int) string { return "a = {" + strings.Repeat("a.", n-2) + "a = {}}" },
	} {
		filetest.MustImport(t, files.TOML, []byte(nested(depth-1)))
		filetest.CheckImport(t, named, nested(depth), "error: bad TOML: values are nested more than 10,000 deep")
	}
}

// kvsh writes no TOML, so an export under the name of a TOML file is in another format.
func TestExportsNamedTOML(t *testing.T) {
	records := []files.Record{{Key: []byte("A"), Value: []byte("it's")}, {Key: []byte("B"), Value: []byte("2")}}
	const want = "A=it's B=2"
	for _, name := range files.FormatNames() {
		if f, _ := files.ParseFormat(name); f.IsWritten() && f != files.Env {
			filetest.CheckImport(t, named, string(filetest.Exported(t, f, records)), want)
		}
	}
	filetest.CheckImport(t, named, string(filetest.Exported(t, files.JSON, nil)), "")
	filetest.CheckImport(t, named, "A\tit's\nB\t2\n", want) // the output of list -v

	// Most exports in the format env are valid TOML, but not one with a line break in a value.
	filetest.CheckImport(t, named, string(filetest.Exported(t, files.Env, records)), want)
	env := string(filetest.Exported(t, files.Env, []files.Record{{Key: []byte("A"), Value: []byte("x\ny")}}))
	filetest.CheckImport(t, files.ImportOptions{Name: ".env.toml"}, env, "A=x\ny")
	if _, err := filetest.Imported(t, strings.NewReader(env), named); filetest.Ways(err) != "--format env" {
		t.Errorf("import of %q = %v with %s, want --format env", env, err, filetest.Ways(err))
	}
}

func TestTOMLThatResemblesAnExport(t *testing.T) {
	filetest.CheckImport(t, named, "a\t= 1\nb\t= 'x'\n", "a=1 b=x")
	filetest.CheckImport(t, named, "VERSION=3\nformat='print'\n", "VERSION=3 format=print")
	filetest.CheckImport(t, named, "[\"a\"]\n", "a={}")
	filetest.CheckImport(t, files.ImportOptions{Name: ".env.toml"}, "a=1\n[b]\nc=2\n", `a=1 b={"c":2}`)
}
