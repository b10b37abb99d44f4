package listing

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/files"
	"kvsh/format/secret"
)

// The columns of a table export are found in one scan. Parallel workers (shapeFinder) reduce each
// entry to an entryShape, and a columnSurvey combines the shapes in order.
//
// The hard part is the key. Import can join several columns into one key, and --key region,n asks
// for these "parts" back. For keys such as eu:7, columnSurvey.result chooses the first form that
// fits:
//
//	condition                                   columns for the key
//	every value has its key's parts as fields   none, because these fields have columns
//	every key splits, and both names are free   region and n, with the cells eu and 7
//	otherwise                                   one, named "region,n", with the cell eu:7

// maxColumns is the largest number of fields that a survey accepts. It is Excel's limit on columns,
// less one for the key.
const maxColumns = 16383

// keyColumnHint is the advice if a key column has the name of a field.
const keyColumnHint = "choose another name for the key column, or leave the keys out with --number"

var errTooManyFields = fmt.Errorf("the values have more than %d fields", maxColumns)

// exportColumns describes the columns of an exported table, and counts what does not fit into them.
type exportColumns struct {
	// The key has no column, one column, or a column for each of its parts. If the user asked for
	// several and the keys cannot be split, whyNotSplit gives the reason.
	keyColumns  []string
	whyNotSplit string

	// fields names the other columns. If the user has named them, they are paths that may lead into
	// objects and lists. Otherwise they are the top-level fields of the values.
	fields         []string
	fieldsArePaths bool
	paths          map[string]string // See TableLayout.paths.

	// isFieldOfValues is the set of key column names that some value also has as a top-level field.
	isFieldOfValues map[string]bool

	keyCount       int64
	secretCount    int64
	expiringCount  int64
	nonObjectCount int64
	hasBinary      bool // Some key or value is not UTF-8.
}

// pathOf returns the path of the field in a column.
func (x *exportColumns) pathOf(name string) string { return cmp.Or(x.paths[name], name) }

// columnOrder returns the names of all columns, and the position of each key column. Key columns
// come first by default. The user can place one elsewhere by naming it in --fields, unless a value
// has a field of that name, which the name then refers to.
func (x *exportColumns) columnOrder() (names []string, keyPositions []int) {
	isPlacedByUser := func(name string) bool { return slices.Contains(x.fields, name) && !x.isFieldOfValues[name] }
	leading := slices.DeleteFunc(slices.Clone(x.keyColumns), isPlacedByUser)
	names = slices.Concat(leading, x.fields)

	nextLeading := 0
	for _, name := range x.keyColumns {
		if isPlacedByUser(name) {
			keyPositions = append(keyPositions, slices.Index(names, name))
		} else {
			keyPositions = append(keyPositions, nextLeading)
			nextLeading++
		}
	}
	return names, keyPositions
}

// keyCells returns the cells of the key columns.
func (x *exportColumns) keyCells(key string) [][]byte {
	switch len(x.keyColumns) {
	case 0:
		return nil
	case 1:
		return [][]byte{[]byte(key)}
	}
	return files.SplitKey([]byte(key))
}

// findExportColumns reads the entries in a range, and returns the columns that they need.
func findExportColumns(
	ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range, layout TableLayout, style rowStyle,
) (*exportColumns, error) {
	survey := newColumnSurvey(layout, style)
	job := query.Job[entryShape]{
		NewWorker: func(context.Context) query.Worker[entryShape] { return newShapeWorker(survey.keyParts) },
		Use:       survey.add,
	}
	if err := query.Each(ctx, s, tx, r, job); err != nil {
		return nil, err
	}
	return survey.result()
}

// A columnSurvey works out the columns of a table from its entries, one at a time.
type columnSurvey struct {
	layout   TableLayout
	style    rowStyle
	keyParts []string // the names in layout.Key

	// columns is the result so far, without the key columns, which the method result chooses.
	// discovered is the set of fields that the survey has added to columns.fields.
	columns    exportColumns
	discovered map[string]bool

	// valuesHaveKey and keysSplit say that entryShape.valueHasKey and keySplits were true for every
	// entry so far. Both are false unless the key has several parts. whyNotSplit is a message that
	// names the first key that did not split.
	valuesHaveKey bool
	keysSplit     bool
	whyNotSplit   string

	members []member // a buffer for addFields
}

func newColumnSurvey(layout TableLayout, style rowStyle) *columnSurvey {
	keyParts := strings.Split(layout.Key, ",")
	return &columnSurvey{
		layout:   layout,
		style:    style,
		keyParts: keyParts,
		columns: exportColumns{
			fields:          layout.Fields,
			fieldsArePaths:  layout.namesFields(),
			paths:           layout.paths,
			isFieldOfValues: map[string]bool{},
		},
		discovered:    map[string]bool{},
		valuesHaveKey: len(keyParts) > 1,
		keysSplit:     len(keyParts) > 1,
	}
}

// add takes an entry into account.
func (c *columnSurvey) add(e *engine.Entry, shape *entryShape) error {
	c.columns.keyCount++
	if !shape.isObject {
		c.columns.nonObjectCount++
	}
	if secret.Is(e.Value) {
		c.columns.secretCount++
	}
	if !e.Expires.IsZero() {
		c.columns.expiringCount++
	}
	c.columns.hasBinary = c.columns.hasBinary || shape.isBinary

	c.valuesHaveKey = c.valuesHaveKey && shape.valueHasKey
	if c.keysSplit && !shape.keySplits {
		c.keysSplit = false
		c.whyNotSplit = fmt.Sprintf("the key %s is not %d parts joined by colons",
			format.QuoteStart([]byte(e.Key)), len(c.keyParts))
	}

	if shape.hasOnlyKnownFields {
		return nil
	}
	return c.addFields(e.Value)
}

// addFields adds a column for each top-level field of a value that needs one.
func (c *columnSurvey) addFields(value []byte) error {
	c.members, _ = appendMembers(c.members[:0], value)
	for i := range c.members {
		name := c.members[i].name()
		isKeyName := string(name) == c.layout.Key || slices.Contains(c.keyParts, string(name))
		if isKeyName {
			c.columns.isFieldOfValues[string(name)] = true
		}
		if c.layout.namesFields() || c.discovered[string(name)] {
			continue
		}
		if c.style == objectRows && !isKeyName {
			// Objects bring their own fields, so only a clash with a key column matters.
			continue
		}

		if len(c.columns.fields) == maxColumns {
			hint := notice.Hint("choose the fields with --fields A,B, or use export --format jsonl")
			return &exit.Error{Code: exit.Usage, Err: errTooManyFields, Hint: hint}
		}
		c.discovered[string(name)] = true
		c.columns.fields = append(c.columns.fields, string(name))
	}
	return nil
}

// result chooses the key columns, and returns all columns. A key of several parts needs no column
// if the values still have these parts as fields. Otherwise it is split. If that is impossible, the
// list of parts becomes the name of a single column.
func (c *columnSurvey) result() (*exportColumns, error) {
	columns, layout := c.columns, c.layout
	hasKeyAmongFields := c.valuesHaveKey && len(c.discovered) > 0
	if layout.omitsKeys() || hasKeyAmongFields {
		return &columns, nil
	}

	canSplit, whyNotSplit := c.canSplitKeys()
	switch {
	case c.valuesHaveKey && layout.namesFields():
		// The parts of the key are fields, so add those that --fields has left out.
		isListed := func(name string) bool { return slices.Contains(layout.Fields, name) }
		unlisted := slices.DeleteFunc(slices.Clone(c.keyParts), isListed)
		columns.fields = slices.Concat(unlisted, layout.Fields)
	case canSplit:
		columns.keyColumns = c.keyParts
	case c.discovered[layout.Key]:
		return nil, exit.Usagef("the values already have a field named %s", quote.Word(layout.Key)).
			WithHint(keyColumnHint)
	default:
		columns.keyColumns, columns.whyNotSplit = []string{layout.Key}, whyNotSplit
	}
	return &columns, nil
}

// canSplitKeys reports whether the keys can be spread over several columns. If the user has asked
// for that and they cannot, it also says why.
func (c *columnSurvey) canSplitKeys() (ok bool, whyNot string) {
	if !c.keysSplit {
		return false, c.whyNotSplit
	}
	for _, name := range c.keyParts {
		if c.discovered[name] {
			return false, "the values already have a field named " + quote.Word(name)
		}
	}
	return true, ""
}

// An entryShape is what a worker finds out about an entry for a columnSurvey.
type entryShape struct {
	isObject           bool
	isBinary           bool // The key or the value is not UTF-8.
	hasOnlyKnownFields bool // The worker has seen all of the value's fields in earlier entries.

	// These are set only if the key has several parts.
	valueHasKey bool // The value has the parts of the key as fields.
	keySplits   bool // The key has the right number of parts.
}

// A shapeFinder remembers up to maxKnownNameBytes of field names. Each name counts as its length
// plus knownNameOverhead.
const (
	maxKnownNameBytes = 256 << 10
	knownNameOverhead = 64
)

// A shapeFinder finds the shapes of entries for one worker. It remembers the fields that it has
// seen, so that the survey need not parse most values again.
type shapeFinder struct {
	keyParts    []string
	knownFields *field.Columns
	knownBytes  int
	members     []member // a buffer for shapeOf
}

func newShapeWorker(keyParts []string) query.Worker[entryShape] {
	finder := shapeFinder{keyParts: keyParts, knownFields: field.NewColumns()}
	return func(entries []*engine.Entry, shapes []entryShape) {
		for i, e := range entries {
			shapes[i] = finder.shapeOf(e)
		}
	}
}

func (f *shapeFinder) shapeOf(e *engine.Entry) entryShape {
	isObject, allKnown := f.knownFields.Check(e.Value)
	isText := utf8.Valid(e.Value)
	shape := entryShape{isObject: isObject && isText, isBinary: !isText || !utf8.ValidString(e.Key)}
	shape.hasOnlyKnownFields = shape.isObject && allKnown

	hasNewFields := shape.isObject && !allKnown
	shouldLearn := hasNewFields && f.hasRoom()
	isCompositeKey := len(f.keyParts) > 1
	if shouldLearn || isCompositeKey {
		f.members, _ = appendMembers(f.members[:0], e.Value)
	}
	if shouldLearn {
		f.learn(f.members)
	}
	if isCompositeKey {
		shape.valueHasKey = keyEndsInFields(e.Key, f.keyParts, f.members)
		shape.keySplits = len(files.SplitKey([]byte(e.Key))) == len(f.keyParts)
	}
	return shape
}

func (f *shapeFinder) hasRoom() bool { return f.knownBytes < maxKnownNameBytes }

// learn remembers the names of as many members as there is room for.
func (f *shapeFinder) learn(members []member) {
	for i := 0; i < len(members) && f.hasRoom(); i++ {
		name := members[i].name()
		if f.knownFields.Learn(name) {
			f.knownBytes += len(name) + knownNameOverhead
		}
	}
}

// keyEndsInFields reports whether a key ends in the named fields, joined as import joins them. The
// key may begin with a prefix.
func keyEndsInFields(key string, names []string, members []member) bool {
	cells := make([][]byte, len(names))
	for i, name := range names {
		at := slices.IndexFunc(members, func(m member) bool { return string(m.name()) == name })
		if at < 0 {
			return false
		}
		cells[i] = members[at].value.Text()
	}
	return strings.HasSuffix(key, string(files.JoinKey(nil, cells)))
}

// A member is a top-level field of a value.
type member struct {
	quotedName []byte // the name as it is written
	value      field.Value
}

func (m *member) name() []byte { return field.Value{Kind: field.String, Raw: m.quotedName}.Text() }

// appendMembers appends the fields of a value. A value that is not an object counts as having one
// field, named "value".
func appendMembers(dst []member, value []byte) (members []member, isObject bool) {
	members = dst
	isObject = utf8.Valid(value) && field.Members(value, func(name, raw []byte) {
		members = append(members, member{name, field.Value{Kind: field.KindOf(raw[0]), Raw: raw}})
	})
	if !isObject {
		members = append(dst, member{[]byte(`"value"`), field.Value{Kind: field.Text, Raw: value}})
	}
	return members, isObject
}
