package importexport

import (
	"fmt"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/importer"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"

	"github.com/spf13/cobra"
)

// This file has what the command adds to the merge of an edited sheet, which package importer does.

// resolvePrefer validates --prefer. Call it after resolveConflictRule.
func (o *importOptions) resolvePrefer(c *cobra.Command) error {
	if !c.Flags().Changed("prefer") {
		return nil
	}
	o.Prefer = importer.Side(o.prefer)
	if o.Prefer != importer.SheetSide && o.Prefer != importer.DatabaseSide {
		return exit.Usagef("--prefer: unknown side %s", quote.Word(o.prefer)).WithHint("the sides are sheet and database")
	}
	if !o.IsMerged {
		return exit.Usagef("--prefer needs --on-conflict merge")
	}
	return nil
}

// describeDatabase implements importer.Options.Database. It ignores errors, which the load reports.
func (l *fileLoader) describeDatabase() importer.Database {
	store, err := l.s.DB.Open(dbconn.ToRead)
	if err != nil {
		return importer.Database{}
	}
	isSynced, _ := dbconn.IsSynced(l.c.Context(), store)
	return importer.Database{ID: dbconn.DatabaseID(store), IsSynced: isSynced}
}

// listConflicts prints a line for each conflict. A terminal gets only as many as leave room for the
// error and its hint.
func listConflicts(s *session.Session, conflicts *importer.ConflictError) {
	const maxOnTerminal = 10

	lines, rest := conflicts.Lines, ""
	if s.ErrTerminal && len(lines) > maxOnTerminal {
		lines, rest = lines[:maxOnTerminal], "; redirect stderr to a file to list them"
	}
	for _, line := range lines {
		s.Alert("conflict: " + line)
	}
	if omitted := conflicts.Count - int64(len(lines)); omitted > 0 {
		s.Alert(fmt.Sprintf("… and %d more%s", omitted, rest))
	}
}
