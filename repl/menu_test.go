package repl

import (
	"strings"
	"testing"
)

func TestMenuShowsWhereLongCandidatesDiffer(t *testing.T) {
	sites := []string{"coast", "north", "south"}
	filler := strings.Repeat("path/", 20)
	m := menu{selected: -1}
	for _, site := range sites {
		m.candidates = append(m.candidates, Candidate{Text: filler + site + filler + "end", Note: "a note"})
	}
	v := view{below: m.items(80, 10)}
	rows := v.layOut(80, 24, false).rows[1:]
	for i, site := range sites {
		if !strings.Contains(rows[i].text, site) || !strings.Contains(rows[i].text, "end") {
			t.Errorf("row %d of the menu is %q, want %s and the end of the candidate", i, rows[i].text, site)
		}
	}
}
