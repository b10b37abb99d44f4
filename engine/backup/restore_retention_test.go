package backup_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
)

// A calendar runs jobs on a database at chosen times.
type calendar struct {
	t    *testing.T
	now  time.Time
	path string
}

const day = 24 * time.Hour

func newCalendar(t *testing.T) *calendar {
	return &calendar{t: t, now: time.Now().Add(-100 * day), path: filepath.Join(t.TempDir(), "a.kv")}
}

func (c *calendar) clock() time.Time { return c.now }

func (c *calendar) with(f func(*local.DB) error) error {
	db, err := local.Open(c.path, local.Options{Now: c.clock})
	if err != nil {
		return err
	}
	return errors.Join(f(db), db.Close())
}

// writeAfter lets some time pass, and returns the revision of a write.
func (c *calendar) writeAfter(d time.Duration) (rev engine.Rev) {
	c.now = c.now.Add(d + time.Second)
	err := c.with(func(db *local.DB) error {
		return db.Update(c.t.Context(), func(tx engine.Tx) error {
			tx.OnCommit(func(r engine.Rev) { rev = r })
			return tx.Set("k", fmt.Append(nil, c.now))
		})
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return rev
}

// restoreAfter saves the database with its history, and restores it after some time.
func (c *calendar) restoreAfter(d time.Duration) {
	dir := c.t.TempDir()
	snapshot := filepath.Join(dir, "s.kvs")
	err := c.with(func(db *local.DB) error {
		_, err := db.SaveSnapshot(c.t.Context(), engine.Newest, local.SnapshotOptions{Path: snapshot, History: true})
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.now, c.path = c.now.Add(d), filepath.Join(dir, "a.kv")
	if _, err := backup.Restore(c.t.Context(), snapshot, c.path, backup.Options{Now: c.clock}); err != nil {
		c.t.Fatal(err)
	}
}

func (c *calendar) viewAt(rev engine.Rev) error {
	return c.with(func(db *local.DB) error {
		return db.ViewAt(c.t.Context(), rev, func(engine.Tx) error { return nil })
	})
}

func TestHistoryDoesNotAgeInABackup(t *testing.T) {
	c := newCalendar(t)
	for range 6 {
		c.writeAfter(day)
	}
	c.restoreAfter(55 * day)
	c.writeAfter(time.Second)
	c.writeAfter(day)

	// A second restore does not end the pause of the first.
	c.restoreAfter(time.Hour)
	c.writeAfter(day)
	if err := c.viewAt(4); err != nil {
		t.Errorf("two days after the restore, ViewAt(4) = %v, want it kept", err)
	}

	for range 8 {
		c.writeAfter(day)
	}
	if err := c.viewAt(4); !errors.Is(err, engine.ErrHistoryGone) {
		t.Errorf("ten days after the restore, ViewAt(4) = %v, want ErrHistoryGone", err)
	}
}

func TestDatabaseThatIsRestoredDailyTrims(t *testing.T) {
	c := newCalendar(t)
	revs := []engine.Rev{c.writeAfter(0)}
	for range 14 {
		c.restoreAfter(day)
		revs = append(revs, c.writeAfter(time.Second))
	}
	if err := c.viewAt(revs[2]); !errors.Is(err, engine.ErrHistoryGone) {
		t.Errorf("ViewAt(the revision of day 2) = %v, want ErrHistoryGone", err)
	}
	if err := c.viewAt(revs[9]); err != nil {
		t.Errorf("ViewAt(the revision of day 9) = %v, want it kept", err)
	}
}
