package keys

import (
	"context"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
)

// A bulk change deletes a selection of keys (del_bulk.go), or changes their fields (edit_bulk.go).
// It has three steps:
//
//	1. The command counts the selected keys, and collects the first few changes for a preview.
//	2. The user confirms. No lock is held meanwhile, so other processes may write.
//	3. The command scans the selection again, and changes the keys in one commit.
//
// Step 3 must not change data that the user was not asked about. So the plan is "pinned" to the
// revision that step 1 has read, and a key that was written after that revision is "spared": it is
// left alone, and the user is told. With -y, or inside a transaction, the plan is not pinned.

// A bulkPlan says which keys a bulk change covers.
type bulkPlan struct {
	sel      *query.Selector
	keyRange engine.Range
	count    int64 // the number of keys that were selected when the plan was made

	// isPinned means that the user is asked about the state at pinnedRev. Keys that are written
	// after that revision are spared. pinnedStore is the store that the revision belongs to, which
	// a restore may replace while the user decides.
	isPinned    bool
	pinnedRev   engine.Rev
	pinnedStore dbconn.Reader

	// pinnedStamps maps each key that was selected at pinnedRev to the timestamp of its last write.
	// It is set only for a database on a server, where revisions alone are not enough: after
	// FLUSHALL, Redis uses the same revisions again, and a client that stays connected does not
	// notice.
	pinnedStamps map[string]engine.Stamp
}

// spares reports whether a selected key must be left alone, because the user was not asked about it.
func (p *bulkPlan) spares(e *engine.Entry) bool {
	if p.pinnedStamps != nil {
		stamp, wasSelected := p.pinnedStamps[e.Key]
		if !wasSelected || stamp != e.Stamp {
			return true
		}
	}
	return p.isPinned && e.Rev > p.pinnedRev
}

// pinIfAsking pins the plan to the state that selected sees, if the user will be asked.
func (p *bulkPlan) pinIfAsking(s *session.Session, selected engine.Tx) error {
	// With -y nobody is asked, and inside a transaction nothing can change meanwhile.
	if s.Settings.Yes || s.DB.InTx() {
		return nil
	}
	p.pinnedStore = s.DB.Reader()
	if dbpath.IsURL(s.Path()) && !s.Settings.DryRun {
		if err := p.pinStamps(selected); err != nil {
			return err
		}
	}
	return p.pin(selected)
}

// pin restricts the plan to the state that tx sees. A limit could select other keys later, so pin
// replaces it with the first and the last key that it selects now.
func (p *bulkPlan) pin(tx engine.Tx) error {
	p.isPinned, p.pinnedRev = true, tx.Rev()
	if p.keyRange.Limit == 0 {
		return nil
	}

	first, last := "", ""
	for e, err := range tx.Scan(p.keyRange) {
		if err != nil {
			return err
		}
		// The scan may only lend its keys.
		last = strings.Clone(e.Key)
		if first == "" {
			first = last
		}
	}

	// The scan may have run in reverse. To is exclusive, and a NUL byte makes the next possible
	// key.
	p.keyRange.Limit = 0
	p.keyRange.From = min(first, last)
	p.keyRange.To = max(first, last) + "\x00"
	return nil
}

// pinStamps records the selected keys, and when each was last written.
func (p *bulkPlan) pinStamps(tx engine.Tx) error {
	p.pinnedStamps = map[string]engine.Stamp{}
	for e, err := range tx.Scan(p.keyRange) {
		if err != nil {
			return err
		}
		p.pinnedStamps[strings.Clone(e.Key)] = e.Stamp
	}
	return nil
}

// confirm shows the preview, which may be nil, and asks the question. If the selection is empty,
// it explains that instead. Either way, it returns an error if the selection raises a doubt.
func (p *bulkPlan) confirm(ctx context.Context, s *session.Session, preview *session.Preview, question string) error {
	if p.count == 0 {
		p.sel.ExplainEmpty(ctx, s)
		p.sel.Warn(ctx, s)
		return s.DB.Refusal()
	}
	preview.Show()
	p.sel.Warn(ctx, s)
	return s.Confirm(question)
}

// checkStore returns engine.ErrReplaced if the database has been replaced since the user was asked,
// so that the command starts over and asks again. Call it inside DB.View or DB.Update, which reopen
// a database that was replaced.
func (p *bulkPlan) checkStore(s *session.Session) error {
	if p.isPinned && s.DB.Reader() != p.pinnedStore {
		return engine.ErrReplaced
	}
	return nil
}

// noteSpared tells the user how many keys were spared, if any. done is "deleted" or "edited".
func noteSpared(s *session.Session, spared int64, done string) {
	switch {
	case spared == 1:
		s.Alert("1 key changed after the confirmation prompt and was not " + done)
	case spared > 1:
		s.Alert(format.Plural(spared, "key") + " changed after the confirmation prompt and were not " + done)
	}
}
