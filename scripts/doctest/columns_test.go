package doctest

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kvsh/engine/repair"
)

// The tables under "Columns and JSON fields" name what the commands print, in order.
func TestColumnsAndFields(t *testing.T) {
	t.Parallel()
	s := &recipe{sandbox: newSandbox(t)}
	s.do("export KVSH_DB=a.kv", "kvsh set k old", "kvsh set k v", "mkdir backups", "kvsh snapshot save backups")
	header := func(command string) []string {
		line := s.do("kvsh -m csv " + command + " 2>/dev/null | sed -n 1p")
		return strings.Split(strings.TrimSpace(line), ",")
	}

	// Many fields of info and check appear only in rare states, so they are taken from the declarations.
	infoSource := concatenate(t, []string{"cmd/maintenance/info.go", "cmd/maintenance/reclaimable.go"})
	for row, want := range map[string][]string{
		"`list -l`":        header("list -l"),
		"`list -v`":        header("list -v"),
		"`show`":           header("show k"),
		"`watch`":          header("watch --after 1 -n 1"),
		"`grep`":           header("grep v"),
		"`tree`":           header("tree"),
		"`stats`":          header("stats"),
		"`log`":            header("log"),
		"`log --oneline`":  header("log --oneline"),
		"`history`":        header("history k"),
		"`diff`":           header("diff"),
		"`snapshot ls`":    header("snapshot ls backups"),
		"`info`":           jsonNames(infoSource),
		"`check`":          jsonNames(tagsOf[repair.Report]()),
		"each of `faults`": jsonNames(tagsOf[repair.Fault]()),
	} {
		if got := documentedColumns(t, row); !slices.Equal(got, want) {
			t.Errorf("docs/reference.md lists %q for %s, want %q", got, row, want)
		}
	}
}

// documentedColumns returns the names in the row of the reference that begins with the given cell.
func documentedColumns(t *testing.T, firstCell string) []string {
	t.Helper()
	_, section, _ := strings.Cut(readPage(t, "docs/reference.md").source, "### Columns and JSON fields\n")
	_, rest, _ := strings.Cut(section, "\n| "+firstCell+" |")
	cell, _, _ := strings.Cut(rest, "|")
	return strings.Fields(strings.ReplaceAll(cell, "`", ""))
}

// tagsOf returns the tags of a struct's fields as one text.
func tagsOf[T any]() (tags string) {
	for field := range reflect.TypeFor[T]().Fields() {
		tags += string(field.Tag) + "\n"
	}
	return tags
}

// jsonNames returns the names that the JSON struct tags in text give to fields.
func jsonNames(text string) (names []string) {
	for _, m := range regexp.MustCompile(`json:"(\w+)`).FindAllStringSubmatch(text, -1) {
		names = append(names, m[1])
	}
	return names
}
