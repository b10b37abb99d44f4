package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/format"

	"github.com/spf13/cobra"
)

// snapshot ls and snapshot verify print the same table, with a row for each backup that passes the
// command's backupCheck. The check of ls normally looks only at the two ends of a file (see
// backups.Read), so ls may list a damaged backup.
//
// Two columns need explaining. The origin says whether a backup is of the database that the user
// has named, or of another copy, history or database. The last run is the time of a later "snapshot
// save" that wrote no file because nothing had changed.

// A backupCheck returns the name under which a backup is listed, and an error if it finds a
// problem.
type backupCheck func(*backups.Backup) (name string, err error)

// listBackups writes a row for each backup that passes check, and prints an error for each of the
// others. It returns one of those errors, marked as already printed, for the exit status.
func listBackups(c *cobra.Command, s *session.Session, list []backups.Backup, check backupCheck) error {
	table := newBackupTable(c.Context(), s, list)
	var worstErr error
	for i := range list {
		b := &list[i]
		name, checkErr := check(b)
		if err := c.Context().Err(); err != nil {
			return err
		}

		if checkErr != nil {
			err := fmt.Errorf("%s: %w", exit.CommandName(c), backups.WithPath(b.Path, checkErr))
			s.Report(err)
			// Damage takes precedence over other errors for the exit status.
			if worstErr == nil || errors.Is(err, engine.ErrDamaged) {
				worstErr = exit.Reported(err)
			}
			continue
		}
		if err := table.add(name, b); err != nil {
			return err
		}
	}

	if err := table.close(); err != nil {
		return err
	}
	return worstErr
}

// A backupTable is the output of snapshot ls and snapshot verify.
type backupTable struct {
	session *session.Session
	options format.Options
	columns []backupColumn
	rows    *format.Rows

	// originOf is nil if there is no database to compare the backups with.
	originOf        func(*backups.Backup) backups.Origin
	hasOriginColumn bool

	// notes follow the table. They give the facts for which it has no column.
	notes []string
}

// A backupRow holds the facts about one backup.
type backupRow struct {
	backup  *backups.Backup
	name    string
	lastRun time.Time
	origin  backups.Origin
}

// A backupColumn is a column, and the function that returns its cells. A nil cell is null.
type backupColumn struct {
	format.Column
	cell func(backupRow) any
}

func newBackupTable(ctx context.Context, s *session.Session, list []backups.Backup) *backupTable {
	// The default is a table even without a terminal, because people read it in mail from cron.
	o := s.Options().WithDefault(format.Pretty)
	t := &backupTable{session: s, options: o, originOf: originFinder(ctx, s, list)}
	t.hasOriginColumn = t.originOf != nil && (s.OutTerminal || o.NamesCells())
	t.columns = t.chooseColumns(list)

	var header []format.Column
	for _, column := range t.columns {
		header = append(header, column.Column)
	}
	t.rows = format.NewRows(s.Data, o, header...)
	return t
}

// chooseColumns returns the columns for a list. Scripts count the columns, so optional ones appear
// only on a terminal, or in a mode that names each cell, such as JSON.
func (t *backupTable) chooseColumns(list []backups.Backup) []backupColumn {
	columns := []backupColumn{
		{format.Column{Name: "name", Kind: format.Bytes, Whole: true}, func(r backupRow) any { return r.name }},
		{format.Column{Name: "time", Kind: format.Age}, func(r backupRow) any { return r.backup.Created }},
		{format.Column{Name: "revision", Kind: format.Int}, func(r backupRow) any { return uint64(r.backup.Rev) }},
		{format.Column{Name: "keys", Kind: format.Int}, keysCell},
		{format.Column{Name: "size", Kind: format.Size}, func(r backupRow) any { return r.backup.Size }},
	}
	if t.options.NamesCells() {
		columns = append(columns, backupColumn{format.Column{Name: "last_run", Kind: format.Time}, lastRunCell})
	}
	if t.hasOriginColumn {
		columns = append(columns, backupColumn{format.Column{Name: "origin", Kind: format.Text}, originCell})
	}

	anyHasHistory := slices.ContainsFunc(list, func(b backups.Backup) bool { return backups.HasHistory(b.Info) })
	switch {
	case t.options.NamesCells():
		columns = append(columns, backupColumn{format.Column{Name: "history_from", Kind: format.Int}, historyFromCell})
	case t.session.OutTerminal && anyHasHistory:
		columns = append(columns, backupColumn{format.Column{Name: "history", Kind: format.Text}, hasHistoryCell})
	}
	return columns
}

// add writes the row of a backup, and collects the notes about it.
func (t *backupTable) add(name string, b *backups.Backup) error {
	row := backupRow{backup: b, name: name, lastRun: b.LastRun()}
	if row.hasLaterRun() && t.options.ForPeople() {
		t.notes = append(t.notes, name+" was still current at the last run, "+times.Ago(time.Now(), row.lastRun))
	}
	if t.originOf != nil {
		row.origin = t.originOf(b)
		if !t.hasOriginColumn && row.origin != backups.ThisDatabase {
			t.notes = append(t.notes, name+" is not a backup of "+t.session.Path()+": "+string(row.origin))
		}
	}

	cells := make([]any, len(t.columns))
	for i, column := range t.columns {
		cells[i] = column.cell(row)
	}
	return t.rows.Row(cells...)
}

// close ends the table, and prints the notes.
func (t *backupTable) close() error {
	if err := t.rows.Close(); err != nil {
		return err
	}
	for _, text := range t.notes {
		t.session.Note(text)
	}
	return nil
}

// hasLaterRun reports whether a later "snapshot save" has found the backup still up to date.
func (r backupRow) hasLaterRun() bool { return r.lastRun.After(r.backup.Created) }

func keysCell(r backupRow) any {
	if r.backup.Keys == backups.UnknownKeys {
		return nil
	}
	return r.backup.Keys
}

func lastRunCell(r backupRow) any {
	if !r.hasLaterRun() {
		return nil
	}
	return r.lastRun
}

func originCell(r backupRow) any { return string(r.origin) }

func historyFromCell(r backupRow) any {
	if !backups.HasHistory(r.backup.Info) {
		return nil
	}
	return uint64(r.backup.History.From)
}

func hasHistoryCell(r backupRow) any {
	if backups.HasHistory(r.backup.Info) {
		return "yes"
	}
	return "no"
}

// originFinder returns a function that says how a snapshot relates to the database of the session.
// It returns nil if the command line does not name a database, or if its identity cannot be read.
func originFinder(ctx context.Context, s *session.Session, all []backups.Backup) func(*backups.Backup) backups.Origin {
	database := backups.Identify(s.Path())
	// Source holds the IDs of the database. A server's IDs are known only after it is opened.
	isUnreadableDirectory := database.Source == "" && !dbpath.IsURL(s.Path())
	if s.Settings.DB == "" || isUnreadableDirectory {
		return nil
	}

	// The log of the open database shows whether it descends from a snapshot, if its history reaches
	// back that far. Errors are ignored, because without the log, the snapshots' metadata decides.
	// But a server that cannot be reached stays unidentified.
	db, err := openForBackup(ctx, s)
	if err == nil {
		database, _ = database.WithLog(ctx, db)
	}
	if database.Source == "" {
		return nil
	}

	own := database.SeriesIn(all)
	return func(b *backups.Backup) backups.Origin { return database.Origin(ctx, db, own, b) }
}
