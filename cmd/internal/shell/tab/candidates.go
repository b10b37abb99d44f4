package tab

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"
	"kvsh/format/secret"
	"kvsh/repl"
)

// A lookup finds the candidates for a word. A nil lookup means that there are none.
//
// A lookup may run at the same time as commands, so the function that creates it should take what
// it needs from the session, such as the store. A lookup does not read through the open
// transaction, whose commit would otherwise depend on keys that no command has read. If it fails,
// it finds nothing and prints no message.
type lookup func(context.Context) repl.Completion

// completionLimit is the most candidates that one search for keys, files or programs returns.
const completionLimit = 200

// fixed returns a lookup that offers the members of all that begin with word.
func fixed(word string, all []repl.Candidate) lookup {
	lacksWord := func(c repl.Candidate) bool { return !strings.HasPrefix(c.Text, word) }
	matching := slices.DeleteFunc(slices.Clone(all), lacksWord)
	return func(context.Context) repl.Completion { return repl.Completion{Candidates: matching} }
}

// prepend returns a lookup that puts a text before each candidate.
func prepend(text string, find lookup) lookup {
	if find == nil {
		return nil
	}
	return func(ctx context.Context) repl.Completion {
		found := find(ctx)
		for i := range found.Candidates {
			found.Candidates[i].Text = text + found.Candidates[i].Text
		}
		if found.Greatest != "" {
			found.Greatest = text + found.Greatest
		}
		return found
	}
}

// either returns a lookup that lists a's candidates and then b's. Both lookups may be nil, but the
// result never is.
func either(a, b lookup) lookup {
	return func(ctx context.Context) (found repl.Completion) {
		for _, find := range []lookup{a, b} {
			if find != nil {
				some := find(ctx)
				found.Candidates = append(found.Candidates, some.Candidates...)
				found.Greatest = cmp.Or(found.Greatest, some.Greatest)
			}
		}
		return found
	}
}

func plainCandidates(texts ...string) []repl.Candidate {
	all := make([]repl.Candidate, 0, len(texts))
	for _, text := range texts {
		all = append(all, repl.Candidate{Text: text})
	}
	return all
}

func candidateTexts(all []repl.Candidate) []string {
	texts := make([]string, 0, len(all))
	for _, c := range all {
		texts = append(texts, c.Text)
	}
	return texts
}

// cutAfterLast splits word after the last separator. If there is none, the whole word is the tail.
func cutAfterLast(word, separator string) (head, tail string) {
	before, after, found := strings.CutLast(word, separator)
	if !found {
		return "", word
	}
	return before + separator, after
}

// completeFamilies completes the name of a column family.
func completeFamilies(s *session.Session, word string) lookup {
	store, err := s.DB.Open(dbconn.ToRead)
	if err != nil {
		return nil
	}
	return func(ctx context.Context) (found repl.Completion) {
		_ = store.View(ctx, func(tx engine.Tx) error {
			families, err := query.Families(tx)
			found = fixed(word, plainCandidates(families...))(ctx)
			return err
		})
		return found
	}
}

// settingValues lists, by the name of a database setting, the values that Tab offers for it.
var settingValues = map[string][]string{"fsync": {"always", "interval", "never"}}

// completeSettings completes the name of a setting of the database, with its value as the note.
func completeSettings(s *session.Session, word string) lookup {
	db, err := session.SettingsStore(s)
	if err != nil {
		return nil
	}
	return func(ctx context.Context) repl.Completion {
		settings, err := db.Settings(ctx)
		if err != nil {
			return repl.Completion{}
		}

		var all []repl.Candidate
		for _, setting := range settings {
			all = append(all, repl.Candidate{Text: setting.Name, Note: setting.Value})
		}
		return fixed(word, all)(ctx)
	}
}

// maxOfferedValue is the size of the largest value that Tab puts into the line, in bytes. The edit
// command is the way to change a larger value.
const maxOfferedValue = 16 << 10

// completeValue completes "set KEY " with the key's current value, or with --field that field's
// value, so that the user can edit it. It offers nothing for a secret, or if appends says that the
// line has --append, which would add the value to itself.
func completeValue(s *session.Session, l *cmdline.Line, appends bool) lookup {
	store, err := s.DB.Open(dbconn.ToRead)
	if err != nil || l.Values["db"] != "" {
		return nil
	}

	offer := valueOffer{
		family:     cmp.Or(l.Values["cf"], s.Settings.Family),
		key:        l.Operands[0],
		field:      l.Values["field"],
		appends:    appends,
		setsExpiry: l.Values["ttl"] != "" || l.Values["expires-at"] != "",
	}
	if slices.Contains(s.DB.Tx().Keys(), dbconn.QueuedKey{Family: offer.family, Key: offer.key}) {
		// The open transaction has written the key. Reading its own write cannot make it conflict.
		queued := offer.read(s.DB.Tx().WithContext(context.Background()))
		return func(context.Context) repl.Completion { return queued }
	}

	return func(ctx context.Context) (found repl.Completion) {
		_ = store.View(ctx, func(tx engine.Tx) error {
			found = offer.read(tx)
			return nil
		})
		return found
	}
}

// A valueOffer describes the set command for which Tab offers the current value.
type valueOffer struct {
	family, key string

	// field is the argument of --field, or "" for the whole value.
	field string

	appends    bool
	setsExpiry bool // the line has --ttl or --expires-at
}

// read returns the value in tx as the only candidate, or nothing if it must not be offered.
func (o valueOffer) read(tx engine.Tx) repl.Completion {
	e, err := tx.In(o.family).Get(o.key)
	if err != nil || o.appends || secret.Is(e.Value) {
		return repl.Completion{}
	}

	value := e.Value
	if o.field != "" {
		value = field.NewSet(o.field).Find(o.key, value)[0].Text()
	}
	if len(value) == 0 || len(value) > maxOfferedValue {
		return repl.Completion{}
	}

	// Editing the value must not make the key permanent.
	candidate := repl.Candidate{Text: string(value), ToEdit: true}
	wouldDropExpiry := o.field == "" && !o.setsExpiry
	if wouldDropExpiry && !e.Expires.IsZero() {
		candidate.Suffix = " --keep-ttl"
	}
	return repl.Completion{Candidates: []repl.Candidate{candidate}}
}
