package changes

import (
	"bytes"
	"context"
	"encoding/json"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/query/search"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/view"
	"kvsh/engine/remote"
	"kvsh/format"
	"kvsh/format/secret"
)

// A commitFilter decides which transactions and changes the flags of log select. --author tests a
// transaction. The flags for keys and --where test each change. --grep tests both.
//
// The heading of a transaction is its author and its message. If --grep matches the heading, every
// change of the transaction passes --grep. A parameter called headingMatches says so, and is also
// true without --grep.
type commitFilter struct {
	s       *session.Session
	request *CommitOptions

	// search is for --grep, and matchesKey is for a pattern, --prefix and --suffix. Each is nil if
	// it is not needed.
	search       *search.Search
	matchesKey   func(key []byte) bool
	matchesWhere func(key string, value []byte) bool

	// keys lets the engine skip keys that cannot be selected. It is nil unless filtersKeys is true.
	keys *view.KeyFilter

	keyBuffer []byte // reused by selects, to pass a key as bytes without an allocation
}

func newCommitFilter(ctx context.Context, s *session.Session, o *CommitOptions) (commitFilter, error) {
	f := commitFilter{s: s, request: o, matchesWhere: o.Sel.Where.Tester(ctx)}

	hasKeyPattern := o.Sel.Pattern != "" || o.Sel.Prefix != "" || o.Sel.Suffix != ""
	if hasKeyPattern {
		matches, err := o.Sel.BytesTester(ctx)
		if err != nil {
			return commitFilter{}, err
		}
		f.matchesKey = matches
	}

	if f.filtersKeys() {
		keyRange, err := o.Sel.Resolve(ctx)
		if err != nil {
			return commitFilter{}, err
		}
		f.keys = &view.KeyFilter{Family: s.Settings.Family, Range: keyRange}
	}

	if o.Grep != nil {
		f.search = search.NewSearch(ctx, o.Grep)
	}
	return f, nil
}

func (f *commitFilter) hasGrep() bool { return f.search != nil }

// selectsEverything reports whether no flag narrows the log.
func (f *commitFilter) selectsEverything() bool {
	return !f.filtersChanges() && !f.hasGrep() && f.request.Author == ""
}

// selectsAllChanges reports whether a transaction is wanted as a whole.
func (f *commitFilter) selectsAllChanges(headingMatches bool) bool {
	return headingMatches && !f.filtersChanges()
}

// filtersChanges reports whether only some changes of a transaction are wanted.
func (f *commitFilter) filtersChanges() bool {
	return f.filtersKeys() || f.request.Sel.Where != nil || f.request.Field != ""
}

// filtersKeys reports whether only some keys are wanted. They are then in one column family, as
// they are for list.
func (f *commitFilter) filtersKeys() bool {
	return f.request.Key != "" || f.matchesKey != nil || f.s.Settings.Family != ""
}

func (f *commitFilter) selectsAuthor(r record) bool {
	return f.request.Author == "" || r.Author == f.request.Author
}

// grepsHeading reports whether the author or the message passes --grep.
func (f *commitFilter) grepsHeading(r record) bool {
	return !f.hasGrep() || f.search.Match([]byte(r.Author)) || f.search.Match([]byte(messageOf(r.Message)))
}

// selects reports whether a change has a selected key, and passes --where and --grep.
func (f *commitFilter) selects(e *engine.Write, headingMatches bool) bool {
	family := f.s.Settings.Family
	f.keyBuffer = append(f.keyBuffer[:0], e.Key...)
	switch {
	case !f.selectsKey(f.keyBuffer):
		return false
	case f.filtersKeys() && e.Family != family:
		return false
	case family == "" && engine.IsReserved(e.Family):
		// Reserved families hold metadata, for example for sync. They are shown only if --cf names
		// one.
		return false
	case !f.matchesWhere(e.Key, e.Value):
		return false
	}
	return headingMatches || f.grepsChange(f.keyBuffer, e.Value)
}

func (f *commitFilter) selectsKey(key []byte) bool {
	isOtherKey := f.request.Key != "" && string(key) != f.request.Key
	return !isOtherKey && (f.matchesKey == nil || f.matchesKey(key))
}

// grepsChange reports whether the key or the value matches --grep. It does not search ciphertext.
func (f *commitFilter) grepsChange(key, value []byte) bool {
	return f.search.Match(key) || (!secret.Is(value) && f.grepsValue(value))
}

// grepsValue reports whether a value matches as it is stored or, if it is JSON, without its
// escapes.
func (f *commitFilter) grepsValue(value []byte) bool {
	if f.search.Match(value) {
		return true
	}
	unescaped := format.Unescaped(value)
	return len(unescaped) < len(value) && f.search.Match(unescaped) && json.Valid(value)
}

// prefilter returns a test on the bytes of the log, which saves decoding most transactions in a
// search. The test rejects only changes that writeRecord would not print, and several goroutines
// may call it at once. It is nil if every transaction must be decoded.
func (f *commitFilter) prefilter(ctx context.Context) view.Filter {
	// --field warns of each transaction whose earlier values are no longer kept. So every
	// transaction up to the start of the history must pass.
	var passUpTo engine.Rev
	if f.request.Field != "" {
		start, ok := f.localHistoryStart(ctx)
		if !ok {
			return nil
		}
		passUpTo = start
	}

	// --where must also see the values that --grep rejects, because its warnings cover them.
	canGrep := f.hasGrep() && f.request.Sel.Where == nil
	author := []byte(f.request.Author)
	return func(r *log.Record, o *log.Operation) bool {
		switch {
		case r.Rev <= passUpTo:
			return true
		case len(author) > 0 && !bytes.Equal(r.Author, author):
			// A partial match passes, so that the writer can suggest the whole name.
			return bytes.Contains(r.Author, author)
		case !f.selectsKey(o.Key):
			return false
		case canGrep:
			message := r.Message[:len(messageOf(string(r.Message)))]
			return f.grepsChange(o.Key, o.Value) || f.search.Match(r.Author) || f.search.Match(message)
		}
		return true
	}
}

// localHistoryStart returns the first revision of the history. ok is false if the database is on a
// server or cannot be read.
func (f *commitFilter) localHistoryStart(ctx context.Context) (start engine.Rev, ok bool) {
	store, err := f.s.DB.Open(dbconn.ToRead)
	_, isServer := store.(remote.Store)
	if err != nil || isServer {
		return 0, false
	}
	start, _, err = store.Beginning(ctx)
	return start, err == nil
}
