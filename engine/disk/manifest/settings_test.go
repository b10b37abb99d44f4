package manifest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kvsh/engine/setting"
)

// declaredSettings returns the visible settings, and the hidden ones that the engine's source
// declares as constants named settingX. It fails the test if a setting is read by any other name.
func declaredSettings(t *testing.T) (names []string) {
	declaration := regexp.MustCompile(`\b[sS]etting[A-Z]\w* += "(.+?)"`)
	read := regexp.MustCompile(`\.Setting\(([^,]+),`)
	knownName := regexp.MustCompile(`\b[sS]etting[A-Z.]|\.Name$`)
	for _, s := range setting.Defaults {
		names = append(names, s.Name)
	}

	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if path == "../../remote" {
			return fs.SkipDir // A server has no manifest.
		}
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range declaration.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
		for _, match := range read.FindAllSubmatch(source, -1) {
			if !knownName.Match(match[1]) {
				t.Errorf("%s reads the setting %s, want a constant whose name begins with \"setting\"", path, match[1])
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func TestEverySettingHasAScope(t *testing.T) {
	unlisted := declaredSettings(t)
	for _, row := range scopes {
		if !slices.Contains(unlisted, row.name) {
			t.Errorf("scopes has an extra row for %q", row.name)
		}
		unlisted = slices.DeleteFunc(unlisted, func(name string) bool { return name == row.name })
	}
	if len(unlisted) > 0 {
		t.Errorf("scopes has no row for %q", unlisted)
	}
}

func TestUnknownSettingsAreCarriedOver(t *testing.T) {
	m := Manifest{Settings: []Setting{{"from.a.newer.release", "1"}}}
	for _, scope := range []Scope{InSnapshot, InReplica, InClone, AfterErasure} {
		if got := m.SettingsFor(scope); !slices.Equal(got, m.Settings) {
			t.Errorf("SettingsFor(%d) = %v, want %v", scope, got, m.Settings)
		}
	}
}
