package doctest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kvsh/docs"
	"kvsh/engine/setting"
	"kvsh/format"
)

// The pages in docs/ mention everything that a user can type or set.
func TestCoverage(t *testing.T) {
	pages := slices.DeleteFunc(repositoryFiles(t, ".md"), func(path string) bool { return !strings.HasPrefix(path, "docs/") })
	manual := concatenate(t, pages)
	commands, flags := commandsAndFlags(t)
	dotCommands, settingNames := dotCommandsAndSettings(t)
	for _, s := range setting.Defaults {
		settingNames = append(settingNames, s.Name)
	}
	for _, c := range []struct {
		kind    string
		names   []string
		atLeast int    // guards against finding no names to look for
		before  string // a regular expression for the text that must precede a name
		text    string
	}{
		{"commands", commands, 50, "(`|`kvsh |\\$ kvsh \\S+ )", manual},
		{"flags", flags, 80, `[^\w-]`, manual},
		{"dot commands", dotCommands, 5, "(`|> )", manual},
		{"settings", settingNames, 8, "(`|`config |`\\.set )", manual},
		{"modes in help modes", format.ModeNames(), 10, `\W`, topicText("modes")},
		{"variables in help environment", environmentVariables(t), 25, `\W`, topicText("environment")},
	} {
		if len(c.names) < c.atLeast {
			t.Errorf("found %d %s, want at least %d", len(c.names), c.kind, c.atLeast)
		}
		missing := slices.DeleteFunc(slices.Clone(c.names), func(name string) bool {
			return regexp.MustCompile(c.before + regexp.QuoteMeta(name) + `[^\w-]`).MatchString(linesWith(c.text, name))
		})
		if len(missing) > 0 {
			t.Errorf("missing %s: %s", c.kind, strings.Join(missing, ", "))
		}
	}
}

func topicText(name string) string {
	topic, _ := docs.Lookup(name)
	return topic.Text(80)
}

// linesWith returns the lines of text that contain word, each between newlines. Matching a regular
// expression against these is much faster than against the whole text.
func linesWith(text, word string) string {
	lines := slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return !strings.Contains(line, word) })
	return "\n" + strings.Join(lines, "\n") + "\n"
}

// commandsAndFlags returns the commands and long flags in the man pages that kvsh generates.
func commandsAndFlags(t *testing.T) (commands, flags []string) {
	build(t, buildKvsh)
	dir := t.TempDir()
	must(t, exec.Command(filepath.Join(binDir, "kvsh"), "man", "--dir", dir).Run())
	entries, err := os.ReadDir(dir)
	must(t, err)
	option := regexp.MustCompile(`\.TP\n(?:-\w, )?(--[\w-]+)`)
	for _, entry := range entries {
		roff, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		must(t, err)
		text := strings.ReplaceAll(string(roff), `\-`, "-")
		name, hasName := strings.CutPrefix(strings.TrimSuffix(entry.Name(), ".1"), "kvsh-")
		if hasName && strings.Contains(text, ".SH SYNOPSIS") { // topics have no synopsis
			commands = append(commands, strings.ReplaceAll(name, "-", " "))
		}
		for _, m := range option.FindAllStringSubmatch(text, -1) {
			flags = append(flags, m[1])
		}
	}
	slices.Sort(flags)
	return commands, slices.Compact(flags)
}

// dotCommandsAndSettings returns the dot commands and the shell settings that .help lists.
func dotCommandsAndSettings(t *testing.T) (commands, settings []string) {
	build(t, buildKvsh)
	help := exec.Command(filepath.Join(binDir, "kvsh"), "-d", ":memory:", "-c", ".help")
	out, err := help.Output()
	must(t, err)
	commands = regexp.MustCompile(`(?m)^\.\w+`).FindAllString(string(out), -1)
	_, settingsHelp, _ := strings.Cut(string(out), "\nSettings:\n")
	for _, m := range regexp.MustCompile(`(?m)^  (\w+)`).FindAllStringSubmatch(settingsHelp, -1) {
		settings = append(settings, m[1])
	}
	if len(settings) == 0 {
		t.Fatalf(".help lists no settings:\n%s", out)
	}
	return commands, settings
}

// environmentVariables returns the variables that the commands and the stores on servers read or set.
func environmentVariables(t *testing.T) []string {
	files := slices.DeleteFunc(repositoryFiles(t, ".go"), func(path string) bool {
		isOfCommands := strings.HasPrefix(path, "cmd/") || strings.HasPrefix(path, "engine/remote/")
		return !isOfCommands || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "test/")
	})
	use := regexp.MustCompile(`(?:Getenv|LookupEnv|UserDir)\("(\w+)"|"((?:KVSH|ETCDCTL|REDIS|REDISCLI)_[A-Z_]*)`)
	var names []string
	for _, m := range use.FindAllStringSubmatch(concatenate(t, files), -1) {
		name := m[1] + m[2]
		if strings.HasSuffix(name, "_") { // a prefix for the variables that name certificates
			names = append(names, name+"CACERT", name+"CERT", name+"KEY")
		} else {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
