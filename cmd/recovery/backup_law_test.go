package recovery

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/local"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// A backupModel is a database that is backed up into a directory, and what each of its
// revisions held.
type backupModel struct {
	t      *testing.T
	r      *rand.Rand
	s      *session.Session
	home   string
	keep   string // what the backups are pruned by
	db     *local.DB
	clock  time.Time
	values map[engine.Rev]string
	rev    engine.Rev // the newest
	saved  engine.Rev // the newest in the directory; 0: none
	log    []string

	wasSetBack bool // the clock
}

func (m *backupModel) say(format string, args ...any) {
	m.log = append(m.log, fmt.Sprintf(format, args...))
}

func (m *backupModel) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("%v after\n%s", err, strings.Join(m.log, "\n"))
	}
}

func (m *backupModel) path(name string) string { return filepath.Join(m.home, name) }

func (m *backupModel) open(name string) *local.DB {
	db, err := local.Open(m.path(name), local.Options{Now: func() time.Time { return m.clock }})
	m.must(err)
	return db
}

func (m *backupModel) write(db *local.DB) (rev engine.Rev, value string) {
	value = fmt.Sprint(m.r.Uint64())
	m.clock = m.clock.Add(time.Millisecond) // histories are told apart by their stamps
	m.must(db.Update(m.t.Context(), func(tx engine.Tx) error {
		tx.OnCommit(func(r engine.Rev) { rev = r })
		return tx.Set("k", []byte(value))
	}))
	return rev, value
}

func (m *backupModel) files() []string {
	files, err := filepath.Glob(m.path("b/[^.]*"))
	m.must(err)
	return files
}

// find returns the snapshot that restore takes. It is intact.
func (m *backupModel) find(when times.Moment) (string, error) {
	newest, err := backups.Newest(m.path("b"), &backups.Request{At: when, Databases: []string{m.s.Path()}})
	if err == nil {
		err = newest.Verify(m.t.Context(), nil)
	}
	return newest.Path, err
}

// restore returns what the snapshot holds that restore takes.
func (m *backupModel) restore(when times.Moment) (value string, err error) {
	file, err := m.find(when)
	if err != nil {
		return "", err
	}
	db, err := local.Open(file, local.Options{ReadOnly: true})
	m.must(err)
	defer db.Close()
	m.must(db.View(m.t.Context(), func(tx engine.Tx) error {
		e, err := tx.Get("k")
		value = string(e.Value)
		return err
	}))
	return value, nil
}

// runJob saves into the directory. It removes the last-run file, whose times are not from the model's clock.
func (m *backupModel) runJob(keep backups.KeepRules) error {
	defer os.Remove(m.path("b/.a.last-run"))
	return saveInto(m.t.Context(), m.s, m.db, m.path("b"), saveOptions{keep: keep}, nil)
}

// save backs the database up and prunes. A restore up to the revision of any snapshot that is left
// gives the state of that revision.
func (m *backupModel) save() {
	var keep backups.KeepRules
	var err error
	if m.r.IntN(2) == 0 {
		keep, err = backups.ParseKeep(m.keep)
		m.must(err)
	}
	err = m.runJob(keep)
	m.say("save revision %d at %v, keep %q: %v", m.rev, m.clock, m.keep, err)
	if err != nil && !exit.IsAnswer(err) {
		m.must(err)
	}
	m.saved = m.rev
	for _, name := range m.files() {
		b := backups.Read(name)
		if m.wasSetBack && b.Place != backups.Identify(m.s.Path()).Place {
			continue // the two directories may seem to have been in use at the same time
		}
		rev := b.Rev
		if got, err := m.restore(times.Moment{Rev: rev}); err != nil || got != m.values[rev] {
			m.must(fmt.Errorf("revision %d is restored as %q, %v, want %q", rev, got, err, m.values[rev]))
		}
	}
}

// rollBack restores a state in place that the directory still has.
func (m *backupModel) rollBack() {
	file, err := m.find(times.Moment{Rev: 1 + engine.Rev(m.r.IntN(int(m.rev)))})
	if err != nil {
		return
	}
	rev := backups.Read(file).Rev
	m.must(m.db.Close())
	_, _, err = backup.RestoreInPlace(m.t.Context(), file, m.path("a.kv"), backup.Options{Now: func() time.Time { return m.clock }})
	m.must(err)
	m.db = m.open("a.kv")
	m.say("restore revision %d in place", rev)
	m.rev++
	m.values[m.rev] = m.values[rev]
}

// copyElsewhere makes another copy of the database, which is backed up into the same
// directory and prunes. That removes nothing of the first one, and a restore does not
// choose between the two unless it is told the database.
func (m *backupModel) copyElsewhere() {
	before := m.files()
	i := slices.IndexFunc(before, func(name string) bool { return strings.HasSuffix(name, backups.Suffix) })
	home := m.home
	m.home = m.path("copy")
	m.must(os.Mkdir(m.home, 0o700))
	_, err := backup.Restore(m.t.Context(), before[i], m.path("a.kv"), backup.Options{})
	m.must(err)
	db := m.open("a.kv")
	m.write(db)
	m.home = home
	keep, err := backups.ParseKeep("1y")
	m.must(err)
	_, _, err = backups.Job{DB: db, Path: m.path("copy/a.kv"), Dir: m.path("b"), Keep: keep}.Run(m.t.Context())
	m.must(err)
	m.must(errors.Join(db.Close(), os.RemoveAll(m.path("copy"))))
	after := m.files()
	if _, err := backups.Newest(m.path("b"), &backups.Request{}); exit.Status(err) != exit.Refused {
		m.must(fmt.Errorf("a restore from backups of two copies is %w, want it refused", err))
	}
	// If the copy continues the last backup after two days of silence, the database may have been moved, and restore may ask.
	// The length of the silence is unknown if that backup is dated before a restore that it contains.
	source := backups.Read(before[i])
	isBackdated := source.Provenance.Restored.Stamp.Time().Sub(source.Created) > time.Hour
	mayHaveBeenSilent := isBackdated || m.clock.Sub(source.Created) >= 48*time.Hour
	mayBeMoved := source.Rev == m.saved && mayHaveBeenSilent
	got, err := m.restore(times.Moment{})
	asksRightly := mayBeMoved && exit.Status(err) == exit.Refused && strings.Contains(err.Error(), "either the database was moved")
	if !asksRightly && (err != nil || got != m.values[m.saved]) {
		m.must(fmt.Errorf("a restore of the original gives %q, %v, want %q", got, err, m.values[m.saved]))
	}
	for _, name := range after {
		if !slices.Contains(before, name) {
			m.must(os.Remove(name))
		}
	}
	if !slices.Equal(m.files(), before) {
		m.must(fmt.Errorf("the copy pruned backups of the original: there were %v, there are %v", before, m.files()))
	}
}

// putBack puts an older copy of the directory over the database, as cp -r does, and goes
// on from there. The next save and the next restore say which backups may be of another history.
func (m *backupModel) putBack() {
	old, rev := m.path("old.kv"), m.rev
	m.must(os.CopyFS(old, os.DirFS(m.path("a.kv"))))
	for range 1 + m.r.IntN(3) {
		m.rev, _ = m.write(m.db)
	}
	m.must(m.runJob(nil))
	m.must(errors.Join(m.db.Close(), os.RemoveAll(m.path("a.kv")), os.Rename(old, m.path("a.kv"))))
	m.db, m.rev = m.open("a.kv"), rev
	m.rev, m.values[rev+1] = m.write(m.db)
	m.say("put a copy of revision %d back", rev)
	for {
		err := m.runJob(nil)
		m.saved = m.rev
		if err == nil {
			break
		}
		name, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "the backup is saved, but "), " (revision ")
		m.must(os.Remove(name))
	}
}

// damage damages a backup. A restore then gives the newest state or fails.
func (m *backupModel) damage() {
	files := m.files()
	name := files[m.r.IntN(len(files))]
	good, err := os.ReadFile(name)
	m.must(err)
	bad := slices.Clone(good)
	bad[m.r.IntN(tabletest.FooterEnd(bad))] ^= 1 << m.r.IntN(8)
	if m.r.IntN(2) == 0 {
		bad = bad[:m.r.IntN(tabletest.FooterEnd(good))]
	}
	m.must(os.WriteFile(name, bad, 0o600))
	if got, err := m.restore(times.Moment{}); err == nil && got != m.values[m.saved] {
		m.must(fmt.Errorf("with %s damaged a restore gives %q, want %q or an error", name, got, m.values[m.saved]))
	}
	m.must(os.WriteFile(name, good, 0o600))
}

// Whatever happens to a database, to its clock and to the directory of its backups, a
// restore from there gives the newest state that was saved, or says why not.
func TestBackupsGiveTheNewestState(t *testing.T) {
	search.Rounds(t, 4, func(t *testing.T, r *rand.Rand) {
		home := testenv.MemoryDir(t)
		defer os.RemoveAll(home) // there are many rounds
		m := &backupModel{t: t, r: r, home: home, keep: []string{"1", "2", "1d", "3d,2w", "9"}[r.IntN(5)], clock: time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC), values: map[engine.Rev]string{}}
		noVariables := func(string) (string, bool) { return "", false }
		m.s = session.NewSession(terminal.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, LookupEnv: noVariables})
		m.s.Settings.DB = m.path("a.kv")
		m.must(os.Mkdir(m.path("b"), 0o700))
		m.db = m.open("a.kv")
		defer func() { m.db.Close() }()
		for range 40 {
			switch n := r.IntN(13); {
			case n < 4 || m.rev == 0:
				var value string
				m.rev, value = m.write(m.db)
				m.values[m.rev] = value
			case n < 6:
				m.clock = m.clock.Add(time.Duration(r.IntN(100)) * time.Hour)
			case n == 6:
				months := r.IntN(25) - 12
				m.clock, m.wasSetBack = m.clock.AddDate(0, months, 0), m.wasSetBack || months < 0
			case n < 9 || m.saved == 0:
				m.save()
			case n == 9:
				m.rollBack()
			case n == 10:
				m.copyElsewhere()
			case n == 11:
				m.putBack()
			default:
				m.damage()
			}
			if m.saved == 0 {
				continue
			}
			if got, err := m.restore(times.Moment{}); err != nil || got != m.values[m.saved] {
				m.must(fmt.Errorf("a restore gives %q, %v, want revision %d, %q", got, err, m.saved, m.values[m.saved]))
			}
		}
	})
}
