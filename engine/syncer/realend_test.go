package syncer

import (
	"context"
	"encoding/binary"
	"iter"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
)

// This file lets the real storeEnd run on a site of the model. The store is simulated, because the model must be able to lose
// one key, expose an older value or roll a copy back between any two steps. The oracle only watches what storeEnd commits.

// files holds what a site needs besides its cells to act as a store. It is never changed in place, so a copy of a site is a
// snapshot.
type files struct {
	id       uint64
	reserved []engine.Entry // the keys in reserved families, sorted by family, NUL and key

	firstRev   engine.Rev // the log has the commits after this one
	firstStamp engine.Stamp
	log        []logRecord
}

type logRecord struct {
	stamp  engine.Stamp
	writes []engine.Write
}

// withRealEnds returns a copy of an initial world in which syncs use the real end.
func (w world) withRealEnds() world {
	for i := range w.sites {
		w.sites[i].files = &files{id: uint64(i + 1)}
	}
	return w
}

// editFiles replaces the files of the site with an edited copy. It does nothing in a world without real ends.
func (s *site) editFiles(edit func(*files)) {
	if s.files != nil {
		edited := *s.files
		edit(&edited)
		s.files = &edited
	}
}

func (s *site) appendLog(writes []engine.Write) {
	s.editFiles(func(f *files) { f.log = append(slices.Clip(f.log), logRecord{s.stamp, writes}) })
}

func (s *site) dropLog() {
	s.editFiles(func(f *files) { f.firstRev, f.firstStamp, f.log = s.rev, s.stamp, nil })
}

// find returns the index of an internal key in f.reserved, or where it belongs.
func (f *files) find(name string) (int, bool) {
	return slices.BinarySearchFunc(f.reserved, name, func(e engine.Entry, name string) int { return strings.Compare(e.Key, name) })
}

// setReserved applies a write to a reserved family in the current commit.
func (s *site) setReserved(w engine.Write) {
	s.editFiles(func(f *files) {
		name := w.Family + "\x00" + w.Key
		at, found := f.find(name)
		after := f.reserved[at:]
		if found {
			after = after[1:]
		}
		var entry []engine.Entry
		if !w.Delete {
			entry = []engine.Entry{{Key: name, Value: w.Value, Rev: s.rev, Stamp: s.stamp, Origin: f.id}}
		}
		f.reserved = slices.Concat(f.reserved[:at], entry, after)
	})
}

// loseStoredMetadata removes the metadata of a key, and resets the sync watermark as a repair does
// when it has lost metadata.
func (s *site) loseStoredMetadata(k int) {
	watermark := make([]byte, watermarkSize)
	binary.BigEndian.PutUint64(watermark, uint64(s.rev))
	s.setReserved(engine.Write{Family: syncFamily, Key: metadataIDs[k], Delete: true})
	s.setReserved(engine.Write{Family: syncFamily, Key: history.NotedKey, Value: watermark})
}

// entry returns the latest write of the cell, which holds key k.
func (c *cell) entry(k int) engine.Entry {
	w := &c.latest
	e := engine.Entry{Key: keyNames[k], Rev: w.rev, Stamp: w.stamp, Origin: w.committerID, Deleted: !w.hasValue()}
	if w.hasValue() {
		e.Value = valueOf(c.latestBy)
	}
	if w.expires != 0 {
		e.Expires = time.UnixMilli(w.expires)
	}
	return e
}

// A modelStore presents copy i as a Store during a sync with the copy partner.
type modelStore struct {
	Store      // nil; a sync calls no other methods
	w          *world
	i, partner int
}

func (s *modelStore) site() *site { return &s.w.sites[s.i] }

func (s *modelStore) ID(context.Context) (uint64, error) { return s.site().files.id, nil }

func (s *modelStore) newTx() modelTx {
	return modelTx{txState: &txState{site: s.site(), now: s.w.clock(s.i)}}
}

func (s *modelStore) View(_ context.Context, fn func(engine.Tx) error) error { return fn(s.newTx()) }

func (s *modelStore) Update(_ context.Context, fn func(engine.Tx) error) error {
	tx := s.newTx()
	if err := fn(tx); err != nil {
		return err
	}
	tx.onCommit(s.commit(tx.writes))
	return nil
}

func (s *modelStore) LoadsAnySize() {}

func (s *modelStore) LoadWith(_ context.Context, writes iter.Seq2[engine.Write, error], o engine.LoadOptions) (engine.LoadResult, error) {
	if *o.IfNewest != s.site().rev {
		return engine.LoadResult{}, engine.ErrConflict
	}
	var all []engine.Write
	for w, err := range writes {
		if err != nil {
			return engine.LoadResult{}, err
		}
		all = append(all, w)
	}
	return engine.LoadResult{Rev: s.commit(all)}, nil
}

func (s *modelStore) Beginning(context.Context) (engine.Rev, engine.Stamp, error) {
	return s.site().files.firstRev, s.site().files.firstStamp, nil
}

func (s *modelStore) Commit(_ context.Context, rev engine.Rev) (engine.Commit, error) {
	f := s.site().files
	switch {
	case rev <= f.firstRev:
		return engine.Commit{}, engine.ErrHistoryGone
	case rev > s.site().rev:
		return engine.Commit{}, engine.ErrNotYet
	}
	record := &f.log[rev-f.firstRev-1]
	writes := func(yield func(engine.Write, error) bool) {
		for _, w := range record.writes {
			if !yield(w, nil) {
				return
			}
		}
	}
	return engine.Commit{Rev: rev, Stamp: record.stamp, Writes: writes}, nil
}

// Watch fails at the end of the log instead of waiting, because nothing else runs during a sync.
func (s *modelStore) Watch(ctx context.Context, after engine.Rev) iter.Seq2[engine.Commit, error] {
	return func(yield func(engine.Commit, error) bool) {
		for rev := after + 1; ; rev++ {
			commit, err := s.Commit(ctx, rev)
			if !yield(commit, err) || err != nil {
				return
			}
		}
	}
}

// keyWrites is what one commit does to one key.
type keyWrites struct {
	value, metadata *engine.Write
	conflict        bool // the commit records a conflict
}

// commit applies the writes of storeEnd, and returns the new revision.
func (s *modelStore) commit(writes []engine.Write) engine.Rev {
	site := s.site()
	if len(writes) == 0 {
		return site.rev
	}
	s.w.begin(s.i)
	site.appendLog(writes)
	var byKey [keys]keyWrites
	watermark := site.watermark
	for i := range writes {
		w := &writes[i]
		switch {
		case w.Family == "":
			byKey[keyIndex(w.Key)].value = w
			continue
		case w.Family == syncFamily && isMetadataID(w.Key):
			byKey[keyIndex(w.Key)].metadata = w
		case w.Family == syncFamily && w.Key == history.NotedKey:
			watermark = engine.Rev(binary.BigEndian.Uint64(w.Value))
		case w.Family == history.ConflictFamily && !w.Delete:
			for k, key := range keyNames {
				isRecord := strings.HasPrefix(w.Key, history.ConflictRecordPrefix+history.ConflictHash("", key))
				byKey[k].conflict = byKey[k].conflict || isRecord
			}
		}
		site.setReserved(*w)
	}
	for k := range byKey {
		s.applyToCell(k, byKey[k])
	}
	site.watermark = watermark
	return site.rev
}

// applyToCell tells the oracle what a commit does to key k, and updates the cell.
func (s *modelStore) applyToCell(k int, writes keyWrites) {
	w, c := s.w, &s.site().cells[k]
	if writes.metadata == nil {
		if writes != (keyWrites{}) {
			w.fail("copy %d changes key %d without its metadata", s.i, k)
		}
		return
	}
	stored := decodeMetadata(&engine.Entry{Key: metadataIDs[k], Value: writes.metadata.Value, Rev: s.site().rev})
	local, by := w.currentMetadata(s.i, k)
	sender := &w.sites[s.partner].cells[k]
	switch stored.version {
	case local.version:
		if writes.conflict {
			w.observeRejection(s.i, k, s.partner)
		}
		if local != c.metadata {
			c.observeOwnWrite()
		}
	case sender.metadata.version:
		w.observeAdoption(s.i, k, s.partner, writes.conflict)
		by = sender.metadataBy
	default:
		w.fail("copy %d gives key %d the version %v, which belongs to neither write", s.i, k, stored.version)
	}
	if writes.value != nil {
		var expires int64
		if !writes.value.Expires.IsZero() {
			expires = writes.value.Expires.UnixMilli()
		}
		if !writes.value.Delete && (!slices.Equal(writes.value.Value, valueOf(by)) || expires != w.writes[by-1].expires) {
			w.fail("copy %d stores %+v for write %d", s.i, *writes.value, by-1)
		}
		w.store(s.i, k, by, writes.value.Delete, expires)
	}
	w.setMetadata(s.i, k, stored.metadata, by)
}

// A modelTx is a transaction of a modelStore in one family. It can read only the latest write of each key.
type modelTx struct {
	history.Tx // nil; a sync calls no other methods
	*txState
	family string
}

type txState struct {
	site     *site
	now      int64
	writes   []engine.Write
	onCommit func(engine.Rev)
}

func (tx modelTx) Rev() engine.Rev              { return tx.site.rev }
func (tx modelTx) Now() time.Time               { return time.UnixMilli(tx.now) }
func (tx modelTx) OnCommit(fn func(engine.Rev)) { tx.onCommit = fn }
func (tx modelTx) In(family string) engine.Tx   { return modelTx{txState: tx.txState, family: family} }

func (tx modelTx) Set(key string, value []byte) error { return tx.SetExpiring(key, value, time.Time{}) }

func (tx modelTx) SetExpiring(key string, value []byte, at time.Time) error {
	tx.writes = append(tx.writes, engine.Write{Family: tx.family, Key: key, Value: value, Expires: at})
	return nil
}

func (tx modelTx) Delete(key string) error {
	tx.writes = append(tx.writes, engine.Write{Family: tx.family, Key: key, Delete: true})
	return nil
}

func (tx modelTx) VersionAt(family, key string, at engine.Rev) (engine.Entry, error) {
	e := engine.Entry{Deleted: true}
	if family == "" {
		e = tx.site.cells[keyIndex(key)].entry(keyIndex(key))
	} else if i, ok := tx.site.files.find(family + "\x00" + key); ok {
		e = tx.site.files.reserved[i]
	}
	if e.Rev > at {
		return engine.Entry{}, engine.ErrHistoryGone
	}
	e.Key = key
	return e, nil
}

func (tx modelTx) Get(key string) (engine.Entry, error) {
	e, err := tx.VersionAt(tx.family, key, tx.Rev())
	if err == nil && !e.Live(tx.Now()) {
		return engine.Entry{}, engine.ErrNotFound
	}
	return e, err
}

// Scan supports only a prefix in a reserved family.
func (tx modelTx) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		from := tx.family + "\x00" + r.Prefix
		for e := range tx.Latest(from, from+"\xff", r.KeysOnly) {
			e.Key = e.Key[len(tx.family)+1:]
			if !yield(e, nil) {
				return
			}
		}
	}
}

func (tx modelTx) Latest(from, to string, _ bool) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		for k := range keys {
			e := tx.site.cells[k].entry(k)
			e.Key = metadataIDs[k][1:]
			if e.Rev > 0 && from <= e.Key && e.Key < to && !yield(e, nil) {
				return
			}
		}
		for _, e := range tx.site.files.reserved {
			if from <= e.Key && e.Key < to && !yield(e, nil) {
				return
			}
		}
	}
}

// Earliest returns the newest revision, because the model keeps no older values.
func (t modelTx) Earliest() (engine.Rev, error) { return t.Rev(), nil }
