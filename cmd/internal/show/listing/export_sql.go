package listing

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/files"
)

// A SQL table needs a type for each column, but JSON fields have none. So profileColumns first
// classifies every cell as a field.Cell, and counts the kinds in each column. sqlType chooses the
// type from these counts. Empty cells do not count. For a column that does not hold the key:
//
//	cells        type     remark
//	1, 2, 3      INTEGER
//	true, false  INTEGER
//	1, 2.5       DOUBLE   NUMERIC if some integer is too long for a float
//	1, 2, NA     INTEGER  NA is a placeholder for an unknown number, and becomes NULL
//	1, 2, $3     TEXT     a note warns that the numbers will compare as text
//	01234        TEXT     a number would lose the zero

// writeSQL writes a script for sqlite3 that creates and fills one table. It returns the names of
// the columns that no value has.
func (x *exportColumns) writeSQL(ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range, w io.Writer) (unseen []string, err error) {
	names, _ := x.columnOrder()
	if len(names) == 0 {
		return nil, nil // SQLite has no table without columns
	}
	if len(names) > files.MaxSQLColumns {
		return nil, exit.Usagef("the table would have %d columns, but SQLite allows %d", len(names), files.MaxSQLColumns).
			WithHint("choose the fields with --fields A,B")
	}

	profiles, unseen, err := x.profileColumns(ctx, s, tx, r)
	if err != nil {
		return nil, err
	}
	var columns []files.SQLColumn
	for i, name := range files.SQLColumnNames(names) {
		columns = append(columns, files.SQLColumn{Name: name, Type: profiles[i].sqlType()})
	}

	table := files.NewSQLTable(sqlTableName(s, r.Prefix), columns)
	if err := x.writeSQLTable(ctx, s, tx, r, w, table); err != nil {
		return nil, err
	}

	for i := range profiles {
		profiles[i].noteSurprises(s, columns[i])
	}
	notePlaceholders(s, profiles)
	return unseen, nil
}

// writeSQLTable writes the header of the script, an INSERT for each entry, and the trailer. Workers
// encode the statements in parallel, and encode is for the entries that they have skipped.
func (x *exportColumns) writeSQLTable(ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range, w io.Writer, table *files.SQLTable) error {
	newEncoder := func() query.Encoder {
		rowOf := x.rowFinder()
		return func(dst []byte, e *engine.Entry) []byte { return table.AppendRow(dst, rowOf(e)) }
	}
	encode := newEncoder()

	out := bufio.NewWriterSize(w, 64<<10)
	out.WriteString(table.Header())
	err := query.Each(ctx, s, tx, r, query.EncodingJob(newEncoder, func(e *engine.Entry, statement []byte) error {
		if len(statement) == 0 {
			statement = encode(out.AvailableBuffer(), e)
		}
		_, err := out.Write(statement)
		return err
	}))
	if err != nil {
		return err
	}
	out.WriteString(table.Trailer())
	return out.Flush()
}

// rowFinder returns a function that finds the cells of an entry, including its key columns, as
// field values. The cells are valid until its next call, so each goroutine needs its own function.
func (x *exportColumns) rowFinder() func(*engine.Entry) []field.Value {
	names, keyPositions := x.columnOrder()
	fieldsOf := x.fieldFinder(names)
	row := make([]field.Value, len(names))
	return func(e *engine.Entry) []field.Value {
		copy(row, fieldsOf(e.Key, e.Value))
		for i, cell := range x.keyCells(e.Key) {
			row[keyPositions[i]] = field.Value{Kind: field.Text, Raw: cell}
		}
		return row
	}
}

// sqlTableName names a table after the namespace in the prefix of its keys, or else the column family, or else the database.
func sqlTableName(s *session.Session, prefix string) string {
	namespace := prefix[:strings.LastIndexAny(prefix, query.Separators)+1]
	database := dbpath.Name(strings.TrimSuffix(strings.TrimRight(s.Path(), "/"), ".gz"))
	return cmp.Or(joinNames(namespace), s.Settings.Family, joinNames(database), "data")
}

// joinNames turns shop:user: into shop_user.
func joinNames(path string) string {
	isSeparator := func(r rune) bool { return strings.ContainsRune(query.Separators, r) }
	return strings.Join(strings.FieldsFunc(path, isSeparator), "_")
}

// A columnProfile counts the kinds of cells in a column, to choose its type.
type columnProfile struct {
	name        string
	isKey       bool // the column holds the keys, or a part of each
	hasNegative bool // some number has a minus sign
	hasFraction bool // some number is not written as an integer
	cells       [field.CellCount]field.Tally
	amounts     int64 // how many of the texts are amounts, such as 1,200, $5 or 45%
}

// A profiledCell is the classification of one cell, which a worker passes to profileColumns. A
// missing field gets no profiledCell, which saves memory for a sparse table.
type profiledCell struct {
	column      uint16
	kind        field.Cell
	isNegative  bool
	hasFraction bool
	isAmount    bool
}

func profileCell(column int, v field.Value) profiledCell {
	c := profiledCell{column: uint16(column), kind: field.CellOf(v)}
	switch c.kind {
	case field.IntegerCell, field.LongIntegerCell, field.FloatCell:
		c.isNegative, c.hasFraction = v.Text()[0] == '-', c.kind == field.FloatCell
	case field.PlusCell:
		c.hasFraction = bytes.ContainsAny(v.Text(), ".eE")
	case field.TextCell:
		c.isAmount = files.IsAmount(v.Text())
	}
	return c
}

// profileColumns reads the entries, and returns a profile for each column. unseen names the columns
// that no value has.
func (x *exportColumns) profileColumns(ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range) (profiles []columnProfile, unseen []string, err error) {
	names, keyPositions := x.columnOrder()
	profiles = make([]columnProfile, len(names))
	rowOf, hasRows := x.rowFinder(), false
	use := func(e *engine.Entry, cells *[]profiledCell) error {
		hasRows = true
		for _, cell := range *cells {
			p := &profiles[cell.column]
			p.hasNegative = p.hasNegative || cell.isNegative
			p.hasFraction = p.hasFraction || cell.hasFraction
			if cell.isAmount {
				p.amounts++
			}
			// A tally keeps one cell as an example for messages. Parse the entry again only for the
			// first cell of each kind.
			if tally := &p.cells[cell.kind]; tally.N > 0 {
				tally.N++
			} else {
				tally.Add(e.Key, rowOf(e)[cell.column])
			}
		}
		return nil
	}
	if err := query.Each(ctx, s, tx, r, query.Job[[]profiledCell]{NewWorker: x.newProfileWorker, Use: use}); err != nil {
		return nil, nil, err
	}

	for i, name := range names {
		p := &profiles[i]
		p.name = name
		p.isKey = slices.Contains(keyPositions, i) || (x.fieldsArePaths && x.pathOf(name) == field.Key)
		if hasRows && p.cells == [field.CellCount]field.Tally{} {
			unseen = append(unseen, name)
		}
	}
	return profiles, unseen, nil
}

// newProfileWorker returns a worker that classifies the cells of each entry. The results of a batch
// share one buffer, which the next batch reuses.
func (x *exportColumns) newProfileWorker(context.Context) query.Worker[[]profiledCell] {
	rowOf := x.rowFinder()
	var all []profiledCell
	return func(entries []*engine.Entry, results [][]profiledCell) {
		all = all[:0]
		for i, e := range entries {
			start := len(all)
			for column, v := range rowOf(e) {
				if v.Kind != field.Missing {
					all = append(all, profileCell(column, v))
				}
			}
			results[i] = all[start:]
		}
	}
}

// tally returns the number of cells of the given kinds, with an example.
func (p *columnProfile) tally(kinds ...field.Cell) (total field.Tally) {
	for _, kind := range kinds {
		total.Merge(p.cells[kind])
	}
	return total
}

// filled returns the number of cells that are not empty.
func (p *columnProfile) filled() (n int64) {
	for _, tally := range p.cells {
		n += tally.N
	}
	return n - p.cells[field.EmptyCell].N
}

// numbers returns how many cells are numbers. A cell such as +49 counts only if the column also has
// negative numbers. Otherwise it is taken for an identifier, such as a phone number.
func (p *columnProfile) numbers() int64 {
	n := p.tally(field.IntegerCell, field.LongIntegerCell, field.FloatCell).N
	if p.hasNegative {
		n += p.cells[field.PlusCell].N
	}
	return n
}

// sqlType chooses the type of the column. The first case that applies wins.
func (p *columnProfile) sqlType() files.SQLType {
	filled := p.filled()
	numeric := p.numbers() + p.cells[field.BoolCell].N
	switch {
	case filled == 0:
		return files.SQLText
	case p.tally(field.IntegerCell, field.LongIntegerCell).N == filled:
		return files.SQLInteger
	case p.isKey: // As numbers, the keys 1.1 and 1.10 would be equal.
		return files.SQLText
	case p.tally(field.BoolCell, field.BoolTextCell).N == filled:
		return files.SQLInteger
	case numeric == 0, numeric+p.cells[field.PlaceholderCell].N < filled:
		// The column has no numbers, or has a cell that is neither a number nor a placeholder.
		return files.SQLText
	case !p.hasFraction:
		return files.SQLInteger
	case p.cells[field.LongIntegerCell].N > 0: // A float would round these integers.
		return files.SQLNumeric
	}
	return files.SQLReal
}

// noteSurprises tells the user if a column has another name or type than a query is likely to assume.
func (p *columnProfile) noteSurprises(s *session.Session, column files.SQLColumn) {
	if column.Name != p.name {
		s.Note(fmt.Sprintf("the column for %s is named %s, because SQLite would reject that name", quote.Word(p.name), quote.Word(column.Name)))
	}

	// Obstacles are the cells that keep a column of mostly numbers from getting a numeric type.
	obstacles := p.tally(field.TextCell, field.BoolTextCell)
	if p.isKey {
		obstacles.Merge(p.tally(field.PlaceholderCell, field.FloatCell))
	}
	numeric := p.numbers() + p.amounts
	isMostlyNumbers := 2*numeric > p.filled()-p.cells[field.PlaceholderCell].N
	if obstacles.N > 0 && isMostlyNumbers {
		s.Note(fmt.Sprintf("the numbers in %s will compare as text, because of %s%s",
			quote.Word(column.Name), format.HumanPlural(obstacles.N, "value"), advice.Example(obstacles)))
	}
}

// notePlaceholders reports the placeholders that became NULL. One note covers all columns, because
// a table such as the results of a questionnaire may have hundreds.
func notePlaceholders(s *session.Session, profiles []columnProfile) {
	const maxNames = 5
	var names []string
	var total field.Tally
	for i := range profiles {
		p := &profiles[i]
		if p.cells[field.PlaceholderCell].N > 0 && p.sqlType() != files.SQLText {
			names = append(names, quote.Word(p.name))
			total.Merge(p.cells[field.PlaceholderCell])
		}
	}
	if total.N == 0 {
		return
	}

	list := strings.Join(names[:min(len(names), maxNames)], ", ")
	if more := len(names) - maxNames; more > 0 {
		list += " and " + format.HumanPlural(int64(more), "other column")
	}
	s.Note(fmt.Sprintf("among the numbers in %s, %s became NULL%s", list, format.HumanPlural(total.N, "placeholder"), advice.Example(total)))
}
