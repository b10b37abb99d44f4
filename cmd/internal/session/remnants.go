package session

import (
	"context"
	"fmt"
	"strings"

	"kvsh/engine/recovery"
	"kvsh/engine/repair"
	"kvsh/format"
)

// Remnants returns the files of the database that hold uncommitted transactions. It is for remarks beside the result of a
// command, so it returns none if they cannot be listed.
func (s *Session) Remnants(ctx context.Context) []repair.Remnant {
	if CheckHasFiles(s.Path()) != nil || !IsDatabase(s.Path()) {
		return nil
	}
	remnants, _ := repair.Remnants(ctx, nil, s.Path())
	return remnants
}

// RemnantsText summarizes remnants, as in "a torn tail, 2 files in quarantine/".
func RemnantsText(remnants []repair.Remnant) string {
	count := make(map[repair.RemnantKind]int64)
	for _, r := range remnants {
		count[r.Kind]++
	}
	var parts []string
	if count[repair.TornTail] > 0 {
		parts = append(parts, "a torn tail")
	}
	if n := count[repair.StrayLog]; n > 0 {
		parts = append(parts, format.Plural(n, "stray log"))
	}
	if n := count[repair.Quarantined]; n > 0 {
		parts = append(parts, format.Plural(n, "file")+" in quarantine/")
	}
	return strings.Join(parts, ", ")
}

// NoteRemnants names the command that shows remnants, if there are any.
func (s *Session) NoteRemnants(remnants []repair.Remnant) {
	if len(remnants) > 0 {
		s.NoteWithCommands(fmt.Sprintf("there are uncommitted writes (%s); to see them:", RemnantsText(remnants)), s.AsTyped("log", "--uncommitted"))
	}
}

// engineNotice prints a notice of the engine. If recovery has cut something off, it names the command that shows it.
func (s *Session) engineNotice(text string) {
	s.Note(text)
	if strings.HasSuffix(text, recovery.Kept) {
		s.NoteWithCommands("to see what was cut off:", s.AsTyped("log", "--uncommitted"))
	}
}

// Warn prints a warning even with -q. It is for dangers that must reach the mail of cron although the command succeeds.
func (s *Session) Warn(text string) {
	fmt.Fprintln(s.Notes, s.wrapLines("warning: "+format.Safe(text)))
}
