package tab

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"
	"kvsh/repl"
)

// A field is a named part of a structured value, such as a member of a JSON object. A database has
// no schema, so Tab learns the fields from a sample of the values. It samples each kind of key (see
// query.Kind) separately, so that thousands of order: keys do not hide the fields of the user:
// keys.

// To find fields, Tab takes up to sampledPrefixes samples of up to sampledValues values. There is
// normally one sample for each prefix, such as user: and order:.
const (
	sampledValues   = 200
	sampledPrefixes = 12
)

// offeredFieldValues is how many of the most common values of a field Tab offers for each kind of
// key.
const offeredFieldValues = 20

// comparisonChars are the characters that make up the operator of a test, as in age>=30.
const comparisonChars = "=<>!"

// completeFields completes the name of a field, or the last one in a list with commas. If isTest is
// set, the word is a test such as status=open, or a formula of several tests, and a value is
// completed too. The candidates come from a sample of the keys that the line selects.
func completeFields(s *session.Session, l *cmdline.Line, word string, isTest bool) lookup {
	store, err := s.DB.Open(dbconn.ToRead)
	if err != nil {
		return nil
	}
	family := cmp.Or(l.Values["cf"], s.Settings.Family)
	selector := keySelector(l)
	typed := parseFieldWord(word, isTest)

	// Only the prompt ignores the case of a name. Other shells have their own rules for case.
	matchesName := strings.HasPrefix
	if s.Origin == session.FromShell {
		matchesName = hasPrefixFold
	}

	find := func(ctx context.Context) repl.Completion {
		keys, err := selector.Resolve(ctx)
		if err != nil {
			return repl.Completion{}
		}
		var kinds []*query.Kind
		err = store.View(ctx, func(tx engine.Tx) (err error) {
			kinds, err = sampleKinds(tx.In(family), keys)
			return err
		})
		if err != nil {
			return repl.Completion{}
		}

		if typed.inValue {
			return distinctMatches(typed.valueCandidates(kinds), typed.value, strings.HasPrefix)
		}
		return distinctMatches(typed.nameCandidates(kinds), typed.name, matchesName)
	}
	return prepend(typed.kept, find)
}

// completeSortField completes the last field of --sort, which may follow a minus sign.
func completeSortField(s *session.Session, l *cmdline.Line, word string) lookup {
	start := strings.LastIndexByte(word, ',') + 1
	if strings.HasPrefix(word[start:], "-") {
		start++
	}
	return prepend(word[:start], completeFields(s, l, word[start:], false))
}

// A fieldWord is an unfinished word that ends in the name or the value of a field:
//
//	word           kept          name    value
//	id,sta         "id,"         sta
//	status=op      "status="     status  op
//	age>3 and sta  "age>3 and "  sta
type fieldWord struct {
	// kept is the start of the word, which Tab leaves alone.
	kept        string
	name, value string

	isTest    bool // An operator has to follow the name.
	inFormula bool // The test is part of a formula, where unusual names and values need quotes.
	inValue   bool // The word ends in the value, which may still be empty.
}

// parseFieldWord splits word. isTest is as for completeFields.
func parseFieldWord(word string, isTest bool) fieldWord {
	last := word
	if isTest {
		last = syntax.LastTest(word)
	}
	w := fieldWord{isTest: isTest, inFormula: last != strings.TrimLeft(word, " ")}

	operator := strings.IndexAny(last, comparisonChars)
	if isTest && operator > 0 {
		w.inValue = true
		w.name = strings.TrimSpace(last[:operator])
		w.value = strings.TrimLeft(last[operator:], comparisonChars+" ")
		w.kept = strings.TrimSuffix(word, w.value)
		return w
	}

	earlierNames, name := cutAfterLast(last, ",")
	w.name = name
	w.kept = strings.TrimSuffix(word, last) + earlierNames
	return w
}

// nameCandidates returns the names of all sampled fields, and the name that stands for the key.
func (w fieldWord) nameCandidates(kinds []*query.Kind) []repl.Candidate {
	var all []repl.Candidate
	for _, kind := range kinds {
		for i, f := range kind.Fields {
			if f.Filled == 0 {
				// The field is always empty, or is an object, which has fields of its own.
				continue
			}
			name := kind.Learner.Names()[i]
			if w.inFormula && !syntax.IsWord(name) {
				name = strconv.Quote(name)
			}
			all = append(all, repl.Candidate{Text: name, Note: f.Type(), Partial: w.isTest})
		}
	}
	return append(all, repl.Candidate{Text: field.Key, Note: "the key", Partial: w.isTest})
}

// valueCandidates returns the most common values of the field that w names.
func (w fieldWord) valueCandidates(kinds []*query.Kind) []repl.Candidate {
	name := strings.Trim(w.name, `"`)
	var all []repl.Candidate
	for _, kind := range kinds {
		for i, f := range kind.Fields {
			if f.Filled == 0 || kind.Learner.Names()[i] != name {
				continue
			}
			for _, value := range f.Top(offeredFieldValues) {
				all = append(all, repl.Candidate{Text: w.quoteValue(value.Text)})
			}
		}
	}
	return all
}

// quoteValue puts a value in single quotes if it needs them, or if the user has begun with one.
func (w fieldWord) quoteValue(value string) string {
	needsQuotes := w.inFormula && !syntax.IsWord(value)
	if needsQuotes || strings.HasPrefix(w.value, "'") {
		return "'" + strings.ReplaceAll(value, "'", "''") + "'"
	}
	return value
}

// distinctMatches returns the candidates that begin with prefix, without repeating a text.
func distinctMatches(all []repl.Candidate, prefix string, hasPrefix func(text, prefix string) bool) repl.Completion {
	var found repl.Completion
	seen := map[string]bool{}
	for _, c := range all {
		if hasPrefix(c.Text, prefix) && !seen[c.Text] {
			seen[c.Text] = true
			found.Candidates = append(found.Candidates, c)
		}
	}
	return found
}

// sampleKinds returns the kinds of keys in a range, each with the fields of a sample of its values.
func sampleKinds(tx engine.Tx, r engine.Range) ([]*query.Kind, error) {
	kinds, err := query.Kinds(tx, r)
	if err != nil {
		return nil, err
	}

	r.Limit = sampledValues
	r.Borrow = true
	for _, kind := range kinds {
		r.Prefix = kind.Prefix
		// If query.Kinds cannot tell kinds apart, as when a key has no prefix, it returns one kind
		// for all keys. That kind may span many prefixes, so take a sample from each of the first
		// few.
		for range sampledPrefixes {
			lastKey, err := addSamples(tx, r, kind)
			if err != nil {
				return nil, err
			}
			separator := strings.IndexAny(lastKey, query.Separators)
			if separator < 0 {
				break
			}
			// Skip the other keys with this prefix: after "user:7", go on at "user;".
			r.From = lastKey[:separator] + string(lastKey[separator]+1)
		}
	}
	return kinds, nil
}

// addSamples adds the entries of a range to kind. It returns the last key, or "" if there is none.
func addSamples(tx engine.Tx, r engine.Range, kind *query.Kind) (lastKey string, err error) {
	for e, err := range tx.Scan(r) {
		if err != nil {
			return "", err
		}
		kind.Add(e.Key, e.Value)
		lastKey = strings.Clone(e.Key)
	}
	return lastKey, nil
}
