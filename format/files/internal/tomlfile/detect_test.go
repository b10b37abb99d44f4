package tomlfile_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

func TestLockFilesAreTOML(t *testing.T) {
	for _, name := range []string{"Cargo.lock", "app/uv.lock", "poetry.lock", "pdm.lock"} {
		filetest.CheckImport(t, files.ImportOptions{Name: name}, "# a, b\nversion = 4\n[[p]]\nn = 'x'\n", `version=4 p=[{"n":"x"}]`)
	}
	filetest.CheckImport(t, files.ImportOptions{Name: "flake.lock"}, `{"version": 7}`, "version=7")
}

func TestTableArrayStartsTOML(t *testing.T) {
	for _, start := range []string{"[[p]]", "\ufeff# a, b\r\n\r\n[[p]]\r", "[[ p ]] # first", "[['p']]"} {
		filetest.CheckImport(t, files.ImportOptions{}, start+"\nn = 'x'\n[q]\n", `p=[{"n":"x"}] q={}`)
	}
	filetest.CheckImport(t, files.ImportOptions{Number: true}, "[[NaN]]\n", "error: JSON")
	for _, inner := range []string{"[1]", "[true]", `["p"]`} {
		filetest.CheckImport(t, files.ImportOptions{Number: true}, "["+inner+"]\n", "000000001="+inner)
	}
}

func TestTOMLThatIsReadAsINI(t *testing.T) {
	padding := strings.Repeat("# only a comment\n", 70_000)
	for text, want := range map[string]bool{
		"[db]\npw = \"x\"\n":                 true,
		"[db]\npw = 'x'":                     true,
		"\ufeff[db]\r\nport = 1#old\r\n":     true,
		"[db]\nports = [\n 1, # old\n ]\n":   true,
		"[db]\nPADDINGpw = 'x'\n":            true,
		"[db]\npw = 'x'\nPADDINGhost = here": false,
		"[db]\n# pw = 'x'\n[b] # c\nn = 1\n": false,
		"[db]\ncolors = [\"#fff\"]\n":        false,
	} {
		m, err := files.NewImporter(strings.NewReader(strings.Replace(text, "PADDING", padding, 1)), files.ImportOptions{})
		if err != nil {
			t.Fatalf("NewImporter(%q): %v", text, err)
		}
		if got := m.MayHaveMisreadTOML(); got != want || m.Format != files.INI {
			t.Errorf("MayHaveMisreadTOML(%q) = %v in %s, want %v in ini", text, got, m.Format, want)
		}
	}
}
