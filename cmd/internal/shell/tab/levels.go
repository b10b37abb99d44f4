package tab

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbconn/past"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/repl"
)

// A database can have millions of keys, so Tab completes a key as a shell completes a path: one
// level at a time. A level is a prefix that ends in one of query.Separators, such as user:, and it
// stands for all the keys that begin with it. With the keys order:7, user:1, user:2 and users:
//
//	word    candidates
//	(none)  order:7, user: (2 keys), users    a level with one key is replaced by that key
//	user:   user:1, user:2
//	7       order:7                           no key begins with 7, but one contains it
//
// levels finds the candidates, and describeKeys adds their notes. Each step has a deadline, and
// leaves a partial result if time runs out. The steps make many tiny reads, which are served from
// memory if possible: by a keyWindow for a local database, and by a keyPage for a server.

// CompletionTimeLimit limits how long Tab searches and counts levels of keys. Tests raise it for slow machines.
var CompletionTimeLimit = 40 * time.Millisecond

// countLimit is the most keys of a level that are counted.
const countLimit = 1000

// completeKeys returns the lookup for a key. If the line has --at, the keys come from that past
// state of the database. wantsDeleted adds deleted keys, within the limits of withDeleted.
func completeKeys(s *session.Session, l *cmdline.Line, word string, wantsDeleted bool) lookup {
	store, err := s.DB.Open(dbconn.ToRead)
	if err != nil {
		return nil
	}

	c := keyCompletion{
		word:         word,
		family:       cmp.Or(l.Values["cf"], s.Settings.Family),
		wantsDeleted: wantsDeleted,
		showsValues:  s.Origin == session.FromShell,
		patience:     CompletionTimeLimit,
	}

	complete := c.inLocalDB
	if dbpath.IsURL(s.Path()) {
		complete = c.onServer
		c.patience = max(c.patience, serverTabPatience)
		c.serverSendsValues = strings.HasPrefix(s.Path(), "etcd")
	}
	c.patience = cmp.Or(s.Settings.TabTime, c.patience)

	at, _ := times.MomentBeforeNow(l.Values["at"]) // the present, if there is no valid --at
	return func(ctx context.Context) (found repl.Completion) {
		_ = past.View(ctx, store, at, func(tx engine.Tx) (err error) {
			found, err = complete(ctx, tx.In(c.family))
			return err
		})
		return found
	}
}

// A keyCompletion is a request to complete a key.
type keyCompletion struct {
	word         string
	family       string
	wantsDeleted bool          // deleted keys are candidates too
	showsValues  bool          // each key is listed with the beginning of its value
	patience     time.Duration // how long the search may take

	// serverSendsValues is set if the server sends values along with the keys, as etcd does.
	serverSendsValues bool
}

// candidateKeys returns the transaction in which to search: live, or a view of it that includes the
// deleted keys.
func (c *keyCompletion) candidateKeys(ctx context.Context, live engine.Tx) engine.Tx {
	if c.wantsDeleted {
		return includeDeleted(ctx, live, c.family)
	}
	return live
}

// inLocalDB completes the key in a local database, where reading ahead is cheap.
func (c *keyCompletion) inLocalDB(ctx context.Context, live engine.Tx) (repl.Completion, error) {
	keys := c.candidateKeys(ctx, live)
	deadline := time.Now().Add(c.patience)

	window := newKeyWindow(keys, c.word)
	found, err := levels(window, c.word, deadline)
	extendSoleLevel(window, &found, deadline)
	describeKeys(window, found.Candidates, c.showsValues, deadline)

	if err == nil && c.needsSubstringSearch(found) {
		found = keysContaining(ctx, keys, c.word, deadline)
		describeKeys(keys, found.Candidates, c.showsValues, deadline)
	}
	return found, err
}

// onServer completes the key on a server, with few round trips. It first tries to get all matching
// keys in one keyPage. If there are too many, it asks the server for each level. Unlike inLocalDB, it
// does not read ahead then, because the server may send the values too. To save round trips, it
// also skips extendSoleLevel in that case, and shows no values after a search for a substring.
func (c *keyCompletion) onServer(ctx context.Context, live engine.Tx) (found repl.Completion, err error) {
	keys := c.candidateKeys(ctx, live)
	pageDeadline := time.Now().Add(c.patience)
	page := readKeyPage(keys, c.word, c.serverSendsValues)

	// Even after a slow page, some time is left for the levels.
	timeLeft := max(time.Until(pageDeadline), min(c.patience, CompletionTimeLimit))
	deadline := time.Now().Add(timeLeft)

	if page != nil {
		found, err = page.complete(live, c.showsValues)
	} else {
		found, err = levels(keys, c.word, deadline)
		describeKeys(keys, found.Candidates, c.showsValues, deadline)
	}

	if err == nil && c.needsSubstringSearch(found) {
		found = keysContaining(ctx, keys, c.word, deadline)
		countLevels(keys, found.Candidates, deadline)
	}
	return found, err
}

// needsSubstringSearch reports whether no key begins with the word, so that Tab should offer the
// keys that contain it.
func (c *keyCompletion) needsSubstringSearch(byPrefix repl.Completion) bool {
	return len(byPrefix.Candidates) == 0 && c.word != ""
}

// describeKeys sets the notes of the candidates, until the deadline: the number of keys for a level
// and, if showsValues is set, the start of the value for a key.
func describeKeys(tx engine.Tx, all []repl.Candidate, showsValues bool, deadline time.Time) {
	countLevels(tx, all, deadline)
	if showsValues {
		noteValues(tx, all, deadline)
	}
}

// levels returns the levels and the keys directly below a prefix. It seeks past the keys within
// each level, so it costs one read for each candidate, however many keys there are. It stops at
// completionLimit candidates or at the deadline, and then sets found.Greatest.
func levels(tx engine.Tx, prefix string, deadline time.Time) (found repl.Completion, err error) {
	for from := ""; ; {
		e, ok, err := edgeKey(tx, engine.Range{Prefix: prefix, From: from})
		if err != nil || !ok {
			return found, err
		}

		if n := len(found.Candidates); n == completionLimit || (n > 0 && time.Now().After(deadline)) {
			last, _, err := edgeKey(tx, engine.Range{Prefix: prefix, Reverse: true})
			// A reverse scan misses deleted keys, so last is less than e if e and all later keys
			// are deleted.
			found.Greatest = max(last, e)
			return found, err
		}

		// Offer the level that contains the key e, or else e itself. The next read starts after
		// that candidate.
		c := repl.Candidate{Text: e}
		if i := strings.IndexAny(e[len(prefix):], query.Separators); i >= 0 {
			// A key that ends with a separator is a level too.
			c = repl.Candidate{Text: e[:len(prefix)+i+1], Partial: true}
			_, from = (&engine.Range{Prefix: c.Text}).Bounds()
		} else {
			from = e + "\x00"
		}
		found.Candidates = append(found.Candidates, c)
		if from == "" {
			return found, nil
		}
	}
}

// extendSoleLevel extends the only candidate over the levels that offer no choice, as from https:
// to https://example.org/. It stops at the deadline.
func extendSoleLevel(tx engine.Tx, found *repl.Completion, deadline time.Time) {
	isSole := len(found.Candidates) == 1 && found.Greatest == ""
	if !isSole || !found.Candidates[0].Partial {
		return
	}

	level := &found.Candidates[0]
	first, ok, _ := edgeKey(tx, engine.Range{Prefix: level.Text})
	for ok && time.Now().Before(deadline) {
		i := strings.IndexAny(first[len(level.Text):], query.Separators)
		if i < 0 {
			return
		}
		deeper := engine.Range{Prefix: first[:len(level.Text)+i+1]}
		_, end := deeper.Bounds()
		_, hasSibling, err := edgeKey(tx, engine.Range{Prefix: level.Text, From: end})
		if hasSibling || err != nil {
			return
		}
		level.Text = deeper.Prefix
	}
}

// edgeKey returns the first key of a range, or the last if r.Reverse is set. ok is false if the
// range is empty or cannot be read.
func edgeKey(tx engine.Tx, r engine.Range) (key string, ok bool, err error) {
	r.KeysOnly, r.Limit = true, 1
	for e, err := range tx.Scan(r) {
		return e.Key, err == nil, err
	}
	return "", false, nil
}

// countLevels sets the note of each level to its number of keys, until the deadline. It replaces a
// level that has only one key with that key.
func countLevels(tx engine.Tx, all []repl.Candidate, deadline time.Time) {
	for i := range all {
		if !all[i].Partial {
			continue
		}
		if time.Now().After(deadline) {
			return
		}
		n, err := tx.Count(engine.Range{Prefix: all[i].Text, Limit: countLimit + 1})
		switch {
		case err != nil:
			return
		case n == 1:
			if key, ok, err := edgeKey(tx, engine.Range{Prefix: all[i].Text}); ok && err == nil {
				all[i] = repl.Candidate{Text: key}
			}
		case n > countLimit:
			all[i].Note = "over " + strconv.Itoa(countLimit) + " keys"
		default:
			all[i].Note = format.Plural(n, "key")
		}
	}
}

// maxNotedValueSize is the size of the largest value that Tab reads for a note, in bytes.
const maxNotedValueSize = 64 << 10

// noteValues sets the note of each key to the start of its value, until the deadline. For a large
// value, the note is the size.
func noteValues(tx engine.Tx, all []repl.Candidate, deadline time.Time) {
	for i := range all {
		if all[i].Partial {
			continue
		}
		if time.Now().After(deadline) {
			return
		}
		// Look at the entry without its value first, to learn the size.
		for e, err := range tx.Scan(engine.Range{Prefix: all[i].Text, KeysOnly: true, Limit: 1}) {
			if err != nil {
				return
			}
			if e.Deleted {
				all[i].Note = "(deleted)"
			} else if e.Size > maxNotedValueSize {
				all[i].Note = format.HumanSize(int64(e.Size))
			} else if e, err = tx.Get(e.Key); err == nil {
				all[i].Note, _ = format.Brief(format.Column{Name: "value", Kind: format.Bytes}, format.Readable(e.Value), 2*noteWidth)
			}
		}
	}
}
