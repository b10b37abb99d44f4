package summary

import (
	"fmt"
	"strings"
	"testing"

	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"
)

// screenOf returns the lines that a terminal of 18 lines shows for the groups of some values. Each
// run of spaces becomes one space.
func screenOf(t *testing.T, g Grouping, width int, values []string) (lines []string) {
	t.Helper()
	survey := field.NewSurvey(g.By)
	var entries []*engine.Entry
	for i, value := range values {
		e := &engine.Entry{Key: fmt.Sprint("k", i), Value: []byte(value)}
		survey.Add(e.Key, field.GetOne(e.Value, g.By))
		entries = append(entries, e)
	}
	g.Groups = field.NewGroups(g.By, survey, field.Table)

	job := g.Job()
	found := make([][]field.Value, len(entries))
	job.NewWorker(t.Context())(entries, found)
	for i, e := range entries {
		if err := job.Use(e, &found[i]); err != nil {
			t.Fatal(err)
		}
	}

	var screen strings.Builder
	s := session.NewSession(terminal.Streams{
		Out: &screen, Err: &screen, OutTerminal: true,
		Width:     func() int { return width },
		Height:    func() int { return 18 },
		LookupEnv: func(string) (string, bool) { return "", false },
	})
	if err := g.Write(s); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(screen.String()) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return lines
}

func TestGroupRows(t *testing.T) {
	orders := []string{`{"c":"a","n":1}`, `{"c":"a","n":1}`, `{"c":"a","n":10}`, `{"c":"b","n":3}`, `{"n":99}`}
	var many []string
	for i := range 12 {
		many = append(many, fmt.Sprintf(`{"c":"city%d"}`, i))
	}
	bar := func(width int) string { return strings.Repeat("█", width) }

	for _, c := range []struct {
		g      Grouping
		width  int
		values []string
		want   string
	}{
		{Grouping{By: "c", Of: "n"}, 200, orders, "a 3 " + bar(20) + " 12 4 1 10\nb 1 " + bar(5) + " 3 3 3 3"},
		{Grouping{By: "c", Of: "n"}, 82, orders, "a 3 " + bar(12) + " 12 4 1 10\nb 1 " + bar(3) + " 3 3 3 3"},
		{Grouping{By: "c", Of: "n"}, 60, orders, "a 3 " + bar(6) + " 12"},
		{Grouping{By: "c", Of: "n"}, 200, orders, "(none) 1 99 99 99 99"},
		{Grouping{By: "c", Of: "n", SortBy: "avg"}, 200, orders, "b 1 " + bar(15) + " 3"},
		{Grouping{By: "c", Of: "n", SortBy: "median"}, 200, orders, "b 1 " + bar(20) + " 3 3 3 3\na 3"},
		{Grouping{By: "n", Of: "n"}, 200, []string{`{"n":[1,4]}`}, "1 1 " + bar(5) + " 1 1 1 1\n4 1"},
		{Grouping{By: "v"}, 200, []string{`{"v":"3.0"}`, `{"v":"3.00"}`}, "3 2"},
		{Grouping{By: "v"}, 200, []string{`{"v":"3.10"}`, `{"v":"3.100"}`}, "3.10 1 " + bar(20) + "\n3.100 1"},
		{Grouping{By: "c"}, 200, many, "2 smaller groups not shown; --json shows all"},
		{Grouping{By: "c", Reverse: true}, 200, many, "2 larger groups not shown; --json shows all"},
	} {
		got := strings.Join(screenOf(t, c.g, c.width, c.values), "\n")
		if !strings.Contains(got, c.want) {
			t.Errorf("stats %s --by %s --sort %q in %d columns =\n%s\nwant it to contain\n%s", c.g.Of, c.g.By, c.g.SortBy, c.width, got, c.want)
		}
	}
}
