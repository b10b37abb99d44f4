package store

import (
	"cmp"
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/syncer"
)

// This file provides what package syncer needs to sync a database on a server with other copies of
// it: an ID for this copy, a view for dry runs, and the list of the copies that it has synced with.

var (
	_ syncer.Store        = (*Store)(nil)
	_ history.PartnerLog  = (*Store)(nil)
	_ history.WriteLister = (*tx)(nil)
)

// ID implements syncer.Store. It returns the random number that identifies this copy. If the
// database has none yet, ID stores one, except in a dry run.
func (s *Store) ID(ctx context.Context) (uint64, error) {
	if err := s.beginCall(ctx); err != nil {
		return 0, err
	}
	defer s.activeCalls.Done()

	if err := s.CheckCreate(ctx); err != nil {
		return 0, err
	}
	isDryRun := s.placeholderID != 0
	if isDryRun {
		// Unlike Backend.ID, this stores no ID if the database has none.
		head, err := s.backend.Head(ctx)
		return cmp.Or(head.ID, s.placeholderID), err
	}
	return s.backend.ID(ctx)
}

// ForDryRun returns a read-only view for the preview of a sync. If the database has no ID yet, the
// view behaves as if the sync had stored one. It shares the connections of s, so do not close it.
func (s *Store) ForDryRun() syncer.Store {
	view := New(s.backend, s.options)
	view.options.ReadOnly = true
	view.placeholderID = rand.Uint64() | 1 // never 0, which means no dry run
	return view
}

// partnersSetting lists the partners as JSON. A partner is a copy with which this database has
// synced directly. If two syncs update the list at once, one partner's entry may stay missing or
// out of date until that partner syncs again.
const partnersSetting = "sync.partners"

// RecordSync implements history.PartnerLog. It stores the time of a sync that has just succeeded.
func (s *Store) RecordSync(ctx context.Context, partner string) error {
	if s.options.ReadOnly {
		return engine.ErrReadOnly
	}

	partners, err := s.Partners(ctx)
	if err != nil {
		return err
	}
	partners = slices.DeleteFunc(partners, func(p history.Partner) bool { return p.Name == partner })
	text, err := json.Marshal(append(partners, history.Partner{Name: partner, LastSync: s.options.Now().UTC()}))
	if err != nil {
		return err
	}
	return s.backend.SetSetting(ctx, partnersSetting, string(text))
}

// Partners implements history.PartnerLog. A list that cannot be parsed counts as empty.
func (s *Store) Partners(ctx context.Context) ([]history.Partner, error) {
	text, err := s.backend.Setting(ctx, partnersSetting)
	var partners []history.Partner
	if err != nil || json.Unmarshal([]byte(text), &partners) != nil {
		return nil, err
	}
	return partners, nil
}

// ListWrites implements history.WriteLister.
func (t *tx) ListWrites(after, upTo engine.Rev, f func(rev engine.Rev, family, key string)) error {
	return t.store.scanLog(t.ctx, after, upTo, func(r *Record) error {
		for _, c := range r.Changes {
			family, key, _ := strings.Cut(c.New.Key, "\x00")
			f(r.Rev, family, key)
		}
		return nil
	})
}
