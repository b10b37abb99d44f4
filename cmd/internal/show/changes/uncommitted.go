package changes

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/repair"
	"kvsh/format"
)

// The files of a database can hold transactions that are not part of it. repair.Remnant calls such
// a place a remnant, and there are four kinds:
//
//	torn tail        an unfinished write at the end of the log, as a crash leaves it
//	quarantined      a file in quarantine/, to which the next writer moves a torn tail
//	stray log        a log file under a foreign name, such as a "conflicted copy" of Dropbox
//	abandoned table  a temporary file of a killed import; --uncommitted alone shows it, by its name
//
// The user may want these writes back, so log shows them in two ways. ShowUncommitted implements
// log --uncommitted, which lists them alone or as a script (uncommitted_redo.go).
// IncludeUncommitted makes a plain log show them among the committed transactions.

// An uncommittedTx is a transaction that is not part of the database, and the remnant that holds
// it.
type uncommittedTx struct {
	*repair.Uncommitted
	remnant *repair.Remnant
}

// hasHeader reports whether the revision, the time and the author can be read. Otherwise c stands
// for bytes that cannot be decoded, which may have been any number of transactions.
func (c uncommittedTx) hasHeader() bool { return c.Rev != 0 }

func (c uncommittedTx) isQuarantined() bool { return c.remnant.Kind == repair.Quarantined }

func (c uncommittedTx) isAbandonedTable() bool { return c.remnant.Kind == repair.AbandonedTable }

// readUncommitted returns the transactions of some remnants, in the order of the remnants.
func readUncommitted(ctx context.Context, remnants []repair.Remnant) (all []uncommittedTx, err error) {
	for i := range remnants {
		found, err := remnants[i].Transactions(ctx)
		if err != nil {
			return nil, err
		}
		for j := range found {
			// Drop the writes to reserved families, such as sync metadata, which a user can neither
			// review nor apply.
			u := &found[j]
			read := len(u.Writes)
			u.Writes = slices.DeleteFunc(u.Writes, func(e engine.Write) bool { return engine.IsReserved(e.Family) })
			u.Changes -= int64(read - len(u.Writes))
			all = append(all, uncommittedTx{u, &remnants[i]})
		}
	}
	return all, nil
}

// ShowUncommitted writes the transactions that are in the files of the database but not part of it.
// If file is not empty, it writes only the transactions in that file. It uses only request.Limit
// and request.Oneline. The caller must refuse both if the output is a script.
func ShowUncommitted(ctx context.Context, s *session.Session, file string, request *CommitOptions) error {
	remnants, err := listRemnants(ctx, s)
	if err != nil {
		return err
	}
	hasSeveralFiles := len(remnants) > 1

	// An unreadable table must not hide the transactions in the other files.
	tables, tablesErr := repair.AbandonedTables(nil, s.Path())
	if tablesErr != nil {
		s.Warn("cannot tell whether a large write was interrupted: " + exit.Message(tablesErr))
	}
	remnants = append(remnants, tables...)

	if file != "" {
		remnants = selectRemnants(s.Path(), remnants, file)
		if len(remnants) == 0 {
			e := &exit.Error{Code: exit.No, Msg: "the database has no uncommitted transactions in " + quote.Word(file)}
			return e.WithHint("list the files that have any", "log", "--uncommitted")
		}
	}

	all, err := readUncommitted(ctx, remnants)
	if err != nil {
		return err
	}
	if len(all) == 0 && tablesErr == nil {
		s.Note("no uncommitted transactions")
	}

	// An abandoned table has no writes to show, so it does not count as a file of the script.
	isTable := func(r repair.Remnant) bool { return r.Kind == repair.AbandonedTable }
	logFiles := len(slices.DeleteFunc(slices.Clone(remnants), isTable))

	w := &CommitWriter{s: s, request: request, output: s.Options(), maxChanges: defaultMaxChanges}
	switch {
	case w.output.IsKvshScript() && logFiles > 1:
		return severalFilesError(logFiles, redoAdvice(all, hasSeveralFiles))
	case w.output.IsKvshScript():
		if i := slices.IndexFunc(all, uncommittedTx.isAbandonedTable); i >= 0 {
			s.Alert("the script lacks the writes in " + all[i].File + "; " + abandonedTableAdvice)
		}
		all = slices.DeleteFunc(all, uncommittedTx.isAbandonedTable)
		return writeRedoScript(ctx, s, all, hasSeveralFiles)
	case w.output.IsShScript():
		return exit.Usagef("--uncommitted: mode env cannot mark what is incomplete; use -m kvsh")
	case file != "":
		w.maxChanges = allChanges
	}

	shown := selectUncommitted(all, request)
	if err := w.writeUncommittedList(shown); err != nil {
		return err
	}

	advice := redoAdvice(all, hasSeveralFiles)
	if w.writesUncommittedText() && !advice.IsZero() {
		s.Tell(advice)
	}
	leftOut := int64(len(all) - len(shown))
	if leftOut > 0 {
		s.Note(fmt.Sprintf("--limit leaves out %s more", format.HumanCount(leftOut)))
	}
	if slices.ContainsFunc(shown, uncommittedTx.isQuarantined) {
		s.Note("to end these notices, delete the files in quarantine/ once you have reviewed them")
	}
	if slices.ContainsFunc(shown, uncommittedTx.isAbandonedTable) {
		s.Note(abandonedTableAdvice)
	}
	return nil
}

// abandonedTableAdvice does not say that the write is lost; see repair.AbandonedTables.
const abandonedTableAdvice = "a large write, such as an import, was interrupted; " +
	"run it again unless log shows all of it. compact removes its files"

// severalFilesError refuses to write one script for several files. advice has the command for each
// file, and is zero if none of them has a readable write.
func severalFilesError(files int, advice notice.Notice) error {
	e := exit.Usagef("%s have uncommitted transactions: name one", format.Plural(int64(files), "file"))
	if advice.IsZero() {
		return e.WithHint("see what they hold", "log", "--uncommitted")
	}
	e.Hint = advice
	return e
}

// listRemnants returns the remnants of the database, or an error if its kind of store has none.
func listRemnants(ctx context.Context, s *session.Session) ([]repair.Remnant, error) {
	if err := dbpath.CheckHasFiles(s.Path()); err != nil {
		return nil, err
	}
	if err := checkHasLog(ctx, s); err != nil {
		return nil, err
	}
	if dbpath.IsSnapshot(s.Path()) {
		return nil, exit.Refusedf("a snapshot has no uncommitted writes")
	}
	return repair.Remnants(ctx, nil, s.Path())
}

// selectRemnants returns the remnants in the file that the user has named. The name of a segment (a
// log file) that has no torn tail stands for the last tail that was cut from it. So a printed
// command still works after the next write has moved the tail to quarantine/.
func selectRemnants(db string, remnants []repair.Remnant, name string) []repair.Remnant {
	var named, cutFromNamed []repair.Remnant
	for _, r := range remnants {
		switch {
		case namesFile(db, r.File, name):
			named = append(named, r)
		case r.LastCutFrom != "" && namesFile(db, r.LastCutFrom, name):
			cutFromNamed = append(cutFromNamed, r)
		}
	}
	if len(named) > 0 {
		return named
	}
	return cutFromNamed
}

// namesFile reports whether name, as the user typed it, means file, which is a path below the
// database db. name may be that path, its last element, or any other path to the same file.
func namesFile(db, file, name string) bool {
	if name == file || name == filepath.Base(file) {
		return true
	}
	inside, err := os.Stat(ospath.Join(db, file))
	named, namedErr := os.Stat(name)
	return err == nil && namedErr == nil && os.SameFile(inside, named)
}

// selectUncommitted returns the transactions to show. With --oneline or --limit, it sorts their
// files from oldest to newest, and a limit keeps the last transactions. Otherwise it leaves their
// order unchanged.
func selectUncommitted(all []uncommittedTx, request *CommitOptions) []uncommittedTx {
	hasLimit := request.Limit != NoLimit
	if !hasLimit && !request.Oneline {
		return all
	}
	sorted := slices.Concat(filesOldestFirst(all)...)
	if hasLimit && request.Limit < len(sorted) {
		return sorted[len(sorted)-request.Limit:]
	}
	return sorted
}

// filesOldestFirst groups transactions by their remnant, and sorts the groups by their age.
func filesOldestFirst(all []uncommittedTx) (files [][]uncommittedTx) {
	for i, c := range all {
		if i == 0 || c.remnant != all[i-1].remnant {
			files = append(files, nil)
		}
		files[len(files)-1] = append(files[len(files)-1], c)
	}

	slices.SortStableFunc(files, func(a, b []uncommittedTx) int { return cmp.Compare(stampOfFile(a), stampOfFile(b)) })
	return files
}

// stampOfFile returns the stamp of the first transaction of a file. If no header can be read, a
// file in quarantine/ counts as the oldest, and any other file as the newest.
func stampOfFile(file []uncommittedTx) engine.Stamp {
	if i := slices.IndexFunc(file, uncommittedTx.hasHeader); i >= 0 {
		return file[i].Stamp
	}
	if file[0].isQuarantined() {
		return 0
	}
	return math.MaxUint64
}

// writesUncommittedText reports whether --uncommitted writes text for people instead of rows. The
// full form is text even in a pipe, while --oneline has rows there, as it has for the history.
func (w *CommitWriter) writesUncommittedText() bool {
	if w.request.Oneline {
		return w.output.ForPeople()
	}
	return w.output.WithDefault(format.Pretty).ForPeople()
}

// writeUncommittedList writes the result of --uncommitted in any mode but a script.
func (w *CommitWriter) writeUncommittedList(list []uncommittedTx) error {
	isText := w.writesUncommittedText()
	switch {
	case isText && w.request.Oneline:
		w.writeUncommittedLines(list)
	case isText:
		for _, c := range list {
			w.writeUncommitted(c)
		}
	case w.request.Oneline:
		return writeUncommittedOverviews(w.s, list)
	default:
		return writeUncommittedRows(w.s, list)
	}
	return nil
}

// IncludeUncommitted makes w show people the uncommitted transactions too, each at the place in the
// history where it was attempted. Programs, searches and --oneline get only a note that they exist.
// Call it before Span.
func (w *CommitWriter) IncludeUncommitted(ctx context.Context) error {
	remnants := w.s.Remnants(ctx)
	if len(remnants) == 0 {
		return nil
	}
	isSearch := w.filter.hasGrep() || w.filter.filtersChanges()

	// In a pipe, --author still shows the uncommitted transactions, because programs may rely on that.
	isAuthorSearch := w.request.Author != "" && w.output.Terminal
	if w.writesRows() || isSearch || isAuthorSearch || w.request.Oneline {
		w.s.NoteRemnants(remnants)
		return nil
	}

	all, err := readUncommitted(ctx, remnants)
	slices.SortStableFunc(all, func(a, b uncommittedTx) int { return b.timeInHistory().Compare(a.timeInHistory()) })
	w.uncommitted = all
	return err
}

// timeInHistory returns the time by which the transaction is sorted among the committed ones.
func (c uncommittedTx) timeInHistory() time.Time {
	switch {
	case c.remnant.Kind != repair.Quarantined:
		// Nobody has dealt with it yet, so a date far in the future puts it at the top of the log.
		return time.Now().AddDate(1000, 0, 0)
	case !c.hasHeader():
		return c.remnant.Time
	}
	return c.Stamp.Time()
}

// writeUncommittedSince writes the uncommitted transactions that are not older than t and were not
// written yet. On a terminal, one line stands for all of them.
func (w *CommitWriter) writeUncommittedSince(t time.Time) {
	n := 0
	for n < len(w.uncommitted) && !w.uncommitted[n].timeInHistory().Before(t) {
		n++
	}
	group := w.uncommitted[:n]
	w.uncommitted = w.uncommitted[n:]

	if len(group) > 0 && w.output.Terminal {
		w.writeUncommittedCount(group)
		return
	}
	for _, c := range group {
		w.writeUncommitted(c)
	}
}

// writeUncommitted writes an uncommitted transaction for people. A red "!" in the left margin sets
// it apart from the committed transactions.
func (w *CommitWriter) writeUncommitted(c uncommittedTx) {
	if c.isAbandonedTable() {
		w.writeAbandonedTable(c)
		return
	}

	bar := terminal.Paint(&w.output, terminal.Red, "!")
	fmt.Fprintln(w.s.Data, terminal.Paint(&w.output, terminal.Red, "! NOT COMMITTED")+"  "+format.Safe(c.location()))
	for _, fact := range c.facts() {
		fmt.Fprintln(w.s.Data, bar+" "+fact)
	}

	narrow := *w
	if narrow.output.Width > 1 {
		narrow.output.Width-- // Leave a column for the "!".
	}
	for i := range c.Writes[:min(len(c.Writes), w.maxChanges)] {
		fmt.Fprintln(w.s.Data, bar+narrow.changeLine(&c.Writes[i]))
	}
	more := len(c.Writes) - w.maxChanges
	if more > 0 {
		fmt.Fprintf(w.s.Data, "%s  … %d more: log --uncommitted %s shows all\n", bar, more, format.Word([]byte(c.File)))
	}
	if c.Partial != nil {
		fmt.Fprintln(w.s.Data, bar+" the bytes end within the next change, which begins:")
		fmt.Fprintln(w.s.Data, bar+narrow.changeLine(c.Partial))
	}
}

func (w *CommitWriter) writeAbandonedTable(c uncommittedTx) {
	fmt.Fprintln(w.s.Data, terminal.Paint(&w.output, terminal.Red, "! INTERRUPTED")+"  "+format.Safe(c.File))
}

func (c uncommittedTx) location() string {
	if c.remnant.Kind == repair.Quarantined && c.Offset == 0 {
		return c.File
	}
	return fmt.Sprintf("%s: %s at byte %d", c.remnant.Kind, c.File, c.Offset)
}

// facts returns what is known about the transaction apart from its changes, as lines that are safe for a terminal.
func (c uncommittedTx) facts() (lines []string) {
	if !c.hasHeader() {
		return []string{fmt.Sprintf("%s that cannot be decoded: %s", format.Plural(c.Length, "byte"), format.Safe(c.Bad)), c.acknowledgement()}
	}

	lines = []string{fmt.Sprintf("meant as rev %d  %s  %s", c.Rev, c.Stamp.Time().Local().Format(time.DateTime), format.Safe(c.Author))}
	message, place := session.SplitMessage(c.Message)
	if place != "" {
		lines[0] += "  " + format.Safe(place)
	}
	for line := range strings.Lines(strings.TrimSpace(message)) {
		lines = append(lines, "message: "+format.Safe(strings.TrimSuffix(line, "\n")))
	}
	lines = append(lines, c.acknowledgement())
	switch {
	case c.Bad == "":
		lines = append(lines, "complete, and its checksum is correct; not verified against the database")
	case c.Imported > 0:
		lines = append(lines, "INCOMPLETE and not verified: "+format.Safe(c.Bad))
	default:
		lines = append(lines, "INCOMPLETE and not verified: "+format.Safe(c.Bad),
			fmt.Sprintf("%s of %s can be read, from the first %d bytes", format.HumanCount(int64(len(c.Writes))), format.HumanPlural(c.Changes, "change"), c.Readable-c.Offset))
	}
	if c.Imported > 0 {
		lines = append(lines, "an import of "+format.Plural(c.Imported, "key")+", which are not in the log: run the import again")
	}
	return lines
}

// acknowledgement says whether the writer was told that the transaction had succeeded.
func (c uncommittedTx) acknowledgement() string {
	switch {
	case c.remnant.Acknowledged == repair.AcknowledgedNo:
		return "never acknowledged: its writer was not told that it had succeeded"
	case c.remnant.Acknowledged == repair.AcknowledgedYes:
		return `acknowledged, but lost in a power failure: fsync was not "always"`
	case c.remnant.Kind == repair.StrayLog:
		return "probably acknowledged on the machine that wrote this file"
	}
	return "it is not known whether it was acknowledged"
}

// writeUncommittedRows writes a row for each change, or a single row for a transaction of which no
// change can be read. If the remnant ends in the middle of a change, that change has the op
// "partial".
func writeUncommittedRows(s *session.Session, all []uncommittedTx) error {
	rows := uncommittedRows(s, "op", "cf", "key", "value", "expires")
	for _, c := range all {
		head := c.headCells()
		row := func(op string, e *engine.Write) error {
			return rows.Row(append(head, op, OrAbsent(e.Family), e.Key, ValueCell(e.Delete, e.Value), e.Expires)...)
		}
		for i := range c.Writes {
			if err := row(OpName(c.Writes[i].Delete), &c.Writes[i]); err != nil {
				return err
			}
		}

		var err error
		switch {
		case c.Partial != nil:
			err = row("partial", c.Partial)
		case len(c.Writes) == 0:
			err = rows.Row(append(head, nil, nil, nil, nil, nil)...)
		}
		if err != nil {
			return err
		}
	}
	return rows.Close()
}

// uncommittedRows returns a writer of rows that have the columns of headCells, and then some others.
func uncommittedRows(s *session.Session, otherColumns ...string) *format.Rows {
	head := []string{"state", "acknowledged", "file", "offset", "rev", "time", "author", "message"}
	return s.Rows(session.Columns(append(head, otherColumns...)...)...)
}

// headCells returns the cells with which each row of the transaction begins.
func (c uncommittedTx) headCells() []any {
	state := "complete"
	if c.Bad != "" {
		state = "incomplete"
	}
	if !c.hasHeader() {
		return []any{state, c.remnant.Acknowledged, c.File, c.Offset, nil, nil, nil, nil}
	}
	return []any{state, c.remnant.Acknowledged, c.File, c.Offset, uint64(c.Rev), c.Stamp.Time(), c.Author, OrAbsent(messageOf(c.Message))}
}
