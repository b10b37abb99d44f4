package lawtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/search"
)

// This file is a model of undo. A record is a JSON value under a key such as r7, and a path is the
// record or one of its fields. Each path has a stack of writes, and shows the value of the top one.
// Undoing an author pops that author's writes off the top, and stops at a write of someone else:
//
//	stack of r7.a, oldest first   undo --author bob leaves
//	ann:1 bob:2 bob:3             1
//	ann:1 bob:2 cy:3              3
//
// The undo is itself pushed as a write, which points to the write that it has restored. The model
// does not compute the result of an undo. It runs kvsh, reads the records back, and checks that
// popping the stacks can explain each value. The numbered rules come from the section "Undo" of
// docs/design.md.

// CheckStacks checks undo --author, with and without --merge, against the rules in the section "Undo" of docs/design.md. Authors
// change fields, delete and overwrite whole records, and often undo their own writes. Every value is unique, so a value that
// comes back after it was undone cannot go unnoticed. Each session has the given number of records.
func CheckStacks(t *testing.T, o Options, records int) {
	search.Rounds(t, o.Sessions, func(t *testing.T, r *rand.Rand) {
		m := newStackModel(t, o, r, records)
		m.write("first", func(any) any { return object{"a": 0, "b": 0, "n": object{"x": 0}} })
		for step := range 14 {
			author := []string{"ann", "bob", "cy"}[r.IntN(3)]
			// takesBack is the probability that a plain undo follows, and reverts this step.
			takesBack := 0.4
			if step < 2 || r.IntN(5) < 3 {
				m.write(author, func(value any) any { return m.change(author, value) })
			} else {
				runner := []string{"owner", "owner", author}[r.IntN(3)]
				takesBack = 0
				if m.undoAuthor(runner, author, r.IntN(5) > 0) {
					author, takesBack = runner, 0.15
				}
			}
			for ; r.Float64() < takesBack; takesBack = 0.1 {
				m.undoLast(author)
			}
		}
	})
}

// A stackModel has a stack of writes for each path of each record.
type stackModel struct {
	*world
	r      *rand.Rand
	states [][]stackedRecord // the records after each step
	serial int               // makes values unique
	revs   []int             // the newest revision after each step

	commands [][]string // the arguments of each step

	// isExact is set if no object is deleted or replaced. A merge must then remove all the selected
	// writes from the top of a stack, even if it prints a warning.
	isExact bool
}

func newStackModel(t *testing.T, o Options, r *rand.Rand, records int) *stackModel {
	return &stackModel{
		world:    newPlay(t, o.Program, o.Server).world,
		r:        r,
		states:   [][]stackedRecord{make([]stackedRecord, records)},
		revs:     []int{0},
		commands: [][]string{nil},
	}
}

type object = map[string]any

// A stackedRecord is the value of a record, and the stacks of its paths. The path "" is the whole record, and ".n.x" is a field.
type stackedRecord struct {
	value  any    // nil if the record is missing
	text   string // the value as it is stored, with its order of fields
	stacks map[string]*stack
}

// A stack is a write on top of earlier writes. Stacks are immutable, and share their lower parts.
type stack struct {
	author   string
	value    string // JSON text, anyObject, or "" if the path is missing
	step     int    // the index of the state in which it was written
	below    *stack
	restores *stack   // for an undo, the stack whose value it has brought back
	choices  []*stack // if it is not empty, the history does not tell which of these stacks the path has
}

// anyObject is the value of every object. The contents of the object are in the stacks of its fields.
const anyObject = "{object}"

var emptyStack = &stack{}

func (r stackedRecord) top(path string) *stack {
	if s := r.stacks[path]; s != nil {
		return s
	}
	return emptyStack
}

// oneOf returns a stack that stands for any of the given stacks, which all show the same value.
func oneOf(stacks ...*stack) *stack {
	if !slices.ContainsFunc(stacks, func(s *stack) bool { return s != stacks[0] }) {
		return stacks[0]
	}
	return &stack{value: stacks[0].value, step: stacks[0].step, choices: stacks}
}

// pop takes the selected writes off the top of s. It returns every stack that it passes, and the
// stacks that can be left in the end. There may be several of those if it meets choices.
//
// An undo that is not selected itself is looked through: it comes off if the write that it has
// restored is selected (rule 4).
func (s *stack) pop(isSelected func(*stack) bool) (passed, left []*stack) {
	seen := map[[2]*stack]bool{}

	// top is the stack that is left so far. shown is the write whose value top shows: top itself,
	// or a write that it has restored, possibly through several undos.
	var visit func(top, shown *stack)
	visit = func(top, shown *stack) {
		if seen[[2]*stack{top, shown}] {
			return
		}
		seen[[2]*stack{top, shown}] = true
		passed = append(passed, top)
		switch {
		case shown.choices != nil:
			for _, choice := range shown.choices {
				if top == shown {
					visit(choice, choice)
				} else {
					visit(top, choice)
				}
			}
		case isSelected(shown):
			visit(shown.below, shown.below)
		case shown.restores != nil:
			visit(top, shown.restores)
		default:
			left = append(left, top)
		}
	}
	visit(s, s)
	return passed, left
}

// flatten returns the value at each path of a record.
func flatten(record any) map[string]string {
	values := map[string]string{}
	var add func(path string, value any)
	add = func(path string, value any) {
		if fields, ok := value.(object); ok {
			values[path] = anyObject
			for name, field := range fields {
				add(path+"."+name, field)
			}
		} else if value != nil {
			values[path] = jsonText(value)
		}
	}
	add("", record)
	return values
}

func jsonText(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}

// pathsOf returns the paths that have a value or a stack. An object comes before its fields.
func pathsOf(values map[string]string, r stackedRecord) []string {
	paths := slices.AppendSeq(slices.Collect(maps.Keys(values)), maps.Keys(r.stacks))
	slices.Sort(paths)
	return slices.Compact(paths)
}

func (m *stackModel) current() []stackedRecord { return m.states[len(m.states)-1] }

// do runs a command, and returns the records that the database has afterwards, without their stacks.
func (m *stackModel) do(author, stdin string, args ...string) (result, []stackedRecord) {
	r := m.record(invocation{args: append(words(m.path(0)), args...), author: author, stdin: stdin})
	if r.status > exit.No {
		m.t.Fatal(m.violation("a command runs", r.errs))
	}
	stored := m.read(m.path(0))
	m.revs = append(m.revs, stored.rev)
	m.commands = append(m.commands, args)
	records := make([]stackedRecord, len(m.current()))
	for i := range records {
		records[i].stacks = map[string]*stack{}
		if e, ok := stored.data[name{key: fmt.Sprint("r", i)}]; ok {
			records[i].text = e.value
			if err := json.Unmarshal([]byte(e.value), &records[i].value); err != nil {
				m.t.Fatalf("r%d: %v", i, err)
			}
		}
	}
	return r, records
}

// change returns another value for a record, or nil to delete it. It does not modify value.
func (m *stackModel) change(author string, value any) any {
	m.serial++
	unique := fmt.Sprint(author, m.serial)
	record, isObject := value.(object)

	// Delete the record, or replace it with an array or a new object.
	kind := m.r.IntN(100)
	switch {
	case kind < 20 && value != nil:
		return nil
	case kind < 27:
		return []any{unique}
	case kind < 32 || !isObject:
		return object{[]string{"a", "b"}[m.r.IntN(2)]: unique}
	}

	// Or delete or replace the nested object.
	record = maps.Clone(record)
	if kind < 42 {
		record["n"] = []any{nil, nil, unique, object{"x": unique}}[m.r.IntN(4)]
		maps.DeleteFunc(record, func(_ string, field any) bool { return field == nil })
		return record
	}

	// Or, most often, set or delete one field of the record or of the nested object.
	inner, field := record, []string{"a", "b", "c"}[m.r.IntN(3)]
	nested, isNested := record["n"].(object)
	if m.r.IntN(5) < 2 && (isNested || record["n"] == nil) {
		inner, field = object{}, []string{"x", "y"}[m.r.IntN(2)]
		maps.Copy(inner, nested)
		record["n"] = inner
	}
	if inner[field] != nil && m.r.IntN(7) == 0 {
		delete(inner, field)
	} else {
		inner[field] = unique
	}
	return record
}

// write changes most records in one transaction.
func (m *stackModel) write(author string, change func(value any) any) {
	m.writeEach(author, func(value any) any {
		if m.r.IntN(3) == 0 {
			return value
		}
		return change(value)
	})
}

// writeEach changes the records in one transaction, and pushes a write onto each path that has
// changed (rule 1).
func (m *stackModel) writeEach(author string, change func(value any) any) {
	var script strings.Builder
	for i, old := range m.current() {
		value := change(old.value)
		switch {
		case jsonText(value) == jsonText(old.value):
		case value == nil:
			fmt.Fprintf(&script, "del r%d\n", i)
		default:
			fmt.Fprintf(&script, "set r%d '%s'\n", i, jsonText(value))
		}
	}

	_, records := m.do(author, script.String(), "--atomic")
	for i, old := range m.current() {
		values := flatten(records[i].value)
		for _, path := range pathsOf(values, old) {
			top := old.top(path)
			if values[path] != top.value {
				top = &stack{author: author, value: values[path], step: len(m.states), below: top}
			}
			records[i].stacks[path] = top
		}
	}
	m.states = append(m.states, records)
}

// goBack returns the stack of a path after an undo has taken it from top back to earlier. The undo
// is a write of runner, the author who ran it (rule 4). If it does not change the value, it need
// not leave a trace in the history, so either stack is possible.
func (m *stackModel) goBack(runner string, top, earlier *stack) *stack {
	if earlier.value == top.value {
		return oneOf(earlier, top)
	}
	return &stack{author: runner, value: earlier.value, step: len(m.states), below: top, restores: earlier}
}

// undoLast reverts the last step, which must have written something.
func (m *stackModel) undoLast(runner string) {
	_, records := m.do(runner, "", "undo", "-y")
	for i, old := range m.current() {
		values := flatten(records[i].value)
		for _, path := range pathsOf(values, old) {
			earlier := m.states[len(m.states)-2][i].top(path)
			if values[path] != earlier.value {
				m.fail(i, path, values[path], earlier.value)
			}
			records[i].stacks[path] = m.goBack(runner, old.top(path), earlier)
		}
	}
	m.states = append(m.states, records)
}

// undoAuthor reverts an author, and reports whether that has written anything.
func (m *stackModel) undoAuthor(runner, author string, isMerge bool) bool {
	args := words("undo", "--author", author)
	if isMerge {
		args = append(args, "--merge")
	}
	return m.undo(runner, args, func(_ int, s *stack) bool { return s.author == author })
}

// undo runs a command that reverts the selected writes, and reports whether it has written anything.
func (m *stackModel) undo(runner string, args []string, isSelected func(record int, s *stack) bool) bool {
	r, records := m.do(runner, "", args...)
	warnings := strings.Join(regexp.MustCompile(`(?m)^warning: .*`).FindAllString(r.errs, -1), "\n")
	named := regexp.MustCompile(`\br\d+\b`).FindAllString(warnings, -1)
	for i, old := range m.current() {
		mayStopShort := !m.isExact && slices.Contains(named, fmt.Sprint("r", i))
		earlier := m.popRecord(i, func(s *stack) bool { return isSelected(i, s) }, flatten(records[i].value), mayStopShort)
		for path, s := range earlier {
			records[i].stacks[path] = m.goBack(runner, old.top(path), s)
		}
	}
	m.states = append(m.states, records)
	return r.status == exit.Yes
}

// popRecord returns, for each path of record i, the stack to which an undo has returned it. values
// is the flattened record after the undo. Each path must have lost the selected writes (rule 2), or
// the test fails. If mayStopShort is set because a warning names the record, a path may keep some
// of them (rules 3 and 5).
func (m *stackModel) popRecord(i int, isSelected func(*stack) bool, values map[string]string, mayStopShort bool) map[string]*stack {
	old := m.current()[i]
	stacks := map[string]*stack{}

	// removed has the paths of the objects that the undo removes, and all paths inside them. It
	// maps each to the record as it was before that object. pathsOf lists an object before its
	// fields.
	removed := map[string]stackedRecord{}
	for _, path := range pathsOf(values, old) {
		top := old.top(path)
		parent := path[:max(strings.LastIndex(path, "."), 0)]
		hasPlace := path == "" || values[parent] == anyObject
		passed, left := top.pop(isSelected)

		// isOfAnother means that the path holds a value that an unselected, ordinary write has set.
		// complete has the stacks that explain the actual value with all selected writes popped,
		// and partial has the stacks that explain it anywhere on the way there.
		isOfAnother := slices.Equal(left, []*stack{top}) && top.value != "" && top.value != anyObject && top.restores == nil
		differs := func(s *stack) bool { return s.value != values[path] }
		complete := slices.DeleteFunc(slices.Clone(left), differs)
		partial := slices.DeleteFunc(passed, differs)
		before, isRemoved := removed[parent]

		switch {
		case isRemoved && !isOfAnother:
			stacks[path] = before.top(path)
		case len(complete) > 0:
			stacks[path] = oneOf(complete...)
		case len(partial) > 0 && (mayStopShort || !hasPlace):
			stacks[path] = oneOf(partial...)
		default:
			m.fail(i, path, values[path], left[0].value)
		}

		if isRemoved {
			removed[path] = before
		} else if top.value == anyObject && stacks[path].value != anyObject {
			removed[path] = m.states[stacks[path].step][i]
		}
	}
	return stacks
}

func (m *stackModel) fail(i int, path, got, want string) {
	record := fmt.Sprint("r", i)
	log := m.invoke(invocation{args: words(m.path(0), "history", record)}).out
	m.t.Fatalf("%s%s = %q, want %q after %q; its history:\n%s", record, path, got, want, m.commands[len(m.commands)-1], log)
}
