package lawtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/search"
)

// recordFields are the fields of a record. The last two are in a nested object.
var recordFields = []string{"a", "b", "n.x", "n.y"}

// A mirror stores each record twice, as one JSON object and as a separate key for each field:
//
//	r7      {"a":1,"n":{"x":2}}
//	r7/a    1
//	r7/n.x  2
//
// Every write changes both forms alike. The separate keys then serve as the oracle: whatever an
// undo does to them, its merge must do to the fields of the object.
type mirror struct {
	*world
	r       *rand.Rand
	records int
	now     state // the database after the last command
}

// CheckMerge checks that undo --author --merge treats the fields of an object as undo --author treats keys. Three authors write
// few distinct values, so that a merged object often equals an earlier one by chance. Each session has the given number of records.
func CheckMerge(t *testing.T, o Options, records int) {
	search.Rounds(t, o.Sessions, func(t *testing.T, r *rand.Rand) {
		m := mirror{world: newPlay(t, o.Program, o.Server).world, r: r, records: records}
		m.create()
		for step := range 20 {
			author := []string{"ann", "bob", "cy"}[r.IntN(3)]
			if step < 4 || r.IntN(5) < 3 {
				m.write(author)
			} else {
				m.undo(author)
			}
		}
	})
}

// do runs a command and reads the new state.
func (m *mirror) do(author, stdin string, args ...string) result {
	r := m.record(invocation{args: append(words(m.path(0)), args...), author: author, stdin: stdin})
	if r.status > exit.No {
		m.t.Fatal(m.violation("a command runs", r.errs))
	}
	m.now = m.read(m.path(0))
	return r
}

func (m *mirror) create() {
	var script strings.Builder
	for i := range m.records {
		fmt.Fprintf(&script, "mset r%d '{\"a\":0,\"b\":0,\"n\":{\"x\":0,\"y\":0}}' r%[1]d/a 0 r%[1]d/b 0 r%[1]d/n.x 0 r%[1]d/n.y 0\n", i)
	}
	m.do("first", script.String(), "--atomic")
}

// write changes or deletes one field in most records, in one transaction. It also varies the white
// space of the objects.
func (m *mirror) write(author string) {
	var script strings.Builder
	for i := range m.records {
		if i > 0 && m.r.IntN(5) < 2 {
			continue
		}
		record := fmt.Sprint("r", i)
		field := recordFields[m.r.IntN(len(recordFields))]
		values := m.fieldsOf(record)
		old, exists := values[field]
		if exists && m.r.IntN(8) == 0 {
			delete(values, field)
			fmt.Fprintf(&script, "del %s/%s\n", record, field)
		} else {
			values[field] = (old + 1 + m.r.IntN(2)) % 3
			fmt.Fprintf(&script, "set %s/%s %d\n", record, field, values[field])
		}

		nested := map[string]any{}
		object := map[string]any{"n": nested}
		for field, value := range values {
			if inner, ok := strings.CutPrefix(field, "n."); ok {
				nested[inner] = value
			} else {
				object[field] = value
			}
		}
		text, _ := json.Marshal(object)
		fmt.Fprintf(&script, "set %s '%s'\n", record, strings.ReplaceAll(string(text), ":", ":"+strings.Repeat(" ", m.r.IntN(2))))
	}
	m.do(author, script.String(), "--atomic")
}

// undo reverts the writes of an author with --merge, and sometimes reverts that undo.
func (m *mirror) undo(author string) {
	args := words("undo", "--author", author)
	if m.r.IntN(4) == 0 {
		args = append(args, "--at", strconv.Itoa(1+m.r.IntN(m.now.rev)))
	}

	// Sometimes try the undo without --merge first. It may leave an object different from its keys,
	// so it is always taken back.
	if m.r.IntN(3) == 0 {
		r := m.do("owner", "", args...)
		m.compare(r, false)
		if r.status == exit.Yes {
			m.do("owner", "", "undo", "-y")
		}
	}

	r := m.do("owner", "", append(args, "--merge")...)
	m.compare(r, true)
	for r.status == exit.Yes && m.r.IntN(4) == 0 {
		m.do("owner", "", "undo", "-y")
	}
}

// compare checks each object against its keys. After a merge, they have the same values, and the warnings name the same fields.
// After any other undo, they have the same values unless a warning names the object.
func (m *mirror) compare(r result, isMerge bool) {
	// Collect what the warnings name: a key such as "r7/a", or an object such as "r7" or "r7
	// (fields a, b)".
	keptPattern := regexp.MustCompile(`\b(r\d+)(?:/([a-z.]+)| \(fields? ([^)]*)\))?`)
	isNamed, keptKeys, keptFields := map[string]bool{}, map[string][]string{}, map[string][]string{}
	for line := range strings.Lines(r.errs) {
		if !strings.HasPrefix(line, "warning: kept") && !strings.HasPrefix(line, "warning: undo deletes these keys") {
			continue
		}
		for _, match := range keptPattern.FindAllStringSubmatch(line, -1) {
			if record, key, fields := match[1], match[2], match[3]; key != "" {
				keptKeys[record] = append(keptKeys[record], key)
				slices.Sort(keptKeys[record])
			} else {
				isNamed[record], keptFields[record] = true, strings.Split(fields, ", ")
			}
		}
	}

	for i := range m.records {
		record := fmt.Sprint("r", i)
		got, want := m.fieldsOf(record), m.keysOf(record)
		isAlike := maps.Equal(got, want)
		if (isMerge && isAlike && slices.Equal(keptFields[record], keptKeys[record])) || (!isMerge && (isAlike || isNamed[record])) {
			continue
		}
		log := m.invoke(invocation{args: words(m.path(0), "history", record)}).out
		m.t.Fatalf("%s is %v and keeps %q, want %v and %q; its history:\n%s", record, got, keptFields[record], want, keptKeys[record], log)
	}
}

// keysOf returns the fields of a record as its separate keys have them.
func (m *mirror) keysOf(record string) map[string]int {
	values := map[string]int{}
	for _, field := range recordFields {
		if e, ok := m.now.data[name{key: record + "/" + field}]; ok {
			values[field], _ = strconv.Atoi(e.value)
		}
	}
	return values
}

// fieldsOf returns the fields of a record as its JSON object has them.
func (m *mirror) fieldsOf(record string) map[string]int {
	var object struct {
		A, B *int
		N    struct{ X, Y *int }
	}
	if err := json.Unmarshal([]byte(m.now.data[name{key: record}].value), &object); err != nil {
		m.t.Fatalf("%s: %v", record, err)
	}
	values := map[string]int{}
	for i, value := range []*int{object.A, object.B, object.N.X, object.N.Y} {
		if value != nil {
			values[recordFields[i]] = *value
		}
	}
	return values
}
