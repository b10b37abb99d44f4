package local

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// If a process is killed at any of its calls, another process that has the database open loses and
// damages nothing, whatever the two were doing.
func TestLawSurvivor(t *testing.T) {
	image, dir := survivorImage(t), filepath.Join(fixture.Dir(t), "a.kv")
	pairs := make(map[string]int) // how often each pair of operations was tested
	search.Rounds(t, 30, func(t *testing.T, r *rand.Rand) {
		s := &survivorRun{t: t, rand: r, dir: dir, acked: map[string]string{}, open: map[string]string{}}
		image.Write(t, s.dir)
		for i := range 40 {
			s.acked[fmt.Sprintf("k%02d", i)] = strings.Repeat("0", 100)
		}
		survivor := openTest(t, s.dir, Options{MustExist: true, sizes: lawSizes})
		if err := s.write(t.Context(), survivor); err != nil {
			t.Fatal(err)
		}
		killed := survivorSteps[r.IntN(len(survivorSteps))]
		call := s.kill(killed)
		names := killed.name + " killed at " + call
		for range 1 + r.IntN(2) {
			step := survivorSteps[r.IntN(len(survivorSteps))]
			names += ", " + step.name
			if call != "" {
				pairs[killed.name+"/"+step.name]++
			}
			if err := step.do(s, t.Context(), survivor); err != nil {
				t.Fatalf("%s: %v", names, err)
			}
		}
		for _, db := range []*DB{survivor, openTest(t, s.dir, Options{ReadOnly: true})} {
			if bad := s.differ(db); bad != "" {
				t.Fatalf("%s: %s", names, bad)
			}
		}
		report, err := repair.Check(t.Context(), nil, s.dir, true)
		if err == nil && report.Verdict == repair.VerdictTorn { // this is not damage: the next write removes the incomplete record
			if err := s.write(t.Context(), survivor); err != nil {
				t.Fatalf("%s: %v", names, err)
			}
			report, err = repair.Check(t.Context(), nil, s.dir, true)
		}
		if err != nil || report.Verdict != repair.VerdictClean {
			t.Fatalf("%s: check = %v %v, %v", names, report.Verdict, report.Faults, err)
		}
		survivor.Close()
	})
	kills := 0
	for _, n := range pairs {
		kills += n
	}
	t.Logf("%d of %d pairs of operations, %d kills", len(pairs), len(survivorSteps)*len(survivorSteps), kills)
}

type survivorRun struct {
	t     *testing.T
	rand  *rand.Rand
	dir   string
	n     int
	acked map[string]string // the acknowledged value of each key
	open  map[string]string // what the killed process may have written since then
}

type survivorStep struct {
	name string
	do   func(*survivorRun, context.Context, *DB) error
}

var survivorSteps = []survivorStep{
	{"write", (*survivorRun).write},
	{"load", (*survivorRun).load},
	{"flush", func(_ *survivorRun, ctx context.Context, db *DB) error { return db.maintain(ctx, 2) }},
	{"compact", func(_ *survivorRun, ctx context.Context, db *DB) error {
		err := db.Compact(ctx, CompactOptions{})
		return err
	}},
	{"setting", func(s *survivorRun, ctx context.Context, db *DB) error {
		return db.SetSetting(ctx, setting.Keep, fmt.Sprintf("%dh", 1+s.rand.IntN(9)))
	}},
	{"fsync", func(s *survivorRun, ctx context.Context, db *DB) error {
		return db.SetSetting(ctx, setting.Fsync, []string{setting.Always, setting.Interval, setting.Never}[s.rand.IntN(3)])
	}},
}

// survivorImage returns a database with several tables, and records after them.
func survivorImage(t *testing.T) fixture.Image {
	t.Helper()
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	db := openTest(t, dir, Options{sizes: lawSizes})
	for range 3 {
		for i := range 40 {
			fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error {
				return tx.Set(fmt.Sprintf("k%02d", i), []byte(strings.Repeat("0", 100)))
			})
		}
	}
	db.Close()
	return fixture.ReadImage(t, dir)
}

// kill runs a step in a simulated process and kills it at one of its calls. It returns the call, or
// "" if the step has ended before that.
func (s *survivorRun) kill(step survivorStep) (call string) {
	s.t.Helper()
	fsys := &fixture.FaultFS{FS: vfs.OS, Fault: fixture.Fault{At: 1 + s.rand.IntN(60), Times: fixture.Forever}}
	db, err := Open(s.dir, Options{MustExist: true, FS: fsys, sizes: lawSizes, openAppender: faultyAppenderOn(fsys)})
	if err != nil {
		s.t.Fatal(err)
	}
	defer fsys.End()
	defer func() {
		if r := recover(); r != nil && r != (fixture.Killed{}) {
			panic(r)
		}
		if fsys.Dead.Load() {
			call = fsys.Names[fsys.Fault.At-1]
		}
	}()
	if err := step.do(s, s.t.Context(), db); err != nil && !errors.Is(err, fixture.ErrFault) {
		s.t.Fatalf("%s: %v", step.name, err)
	}
	return ""
}

func (s *survivorRun) write(ctx context.Context, db *DB) error {
	for range 1 + s.rand.IntN(30) {
		s.n++
		key, value := fmt.Sprintf("k%02d", s.rand.IntN(60)), fmt.Sprintf("%d %0100d", s.n, 0)
		s.open[key] = value
		if err := engine.Set(ctx, db, key, []byte(value)); err != nil {
			return err
		}
		s.acked[key] = value
		delete(s.open, key)
	}
	return nil
}

func (s *survivorRun) load(ctx context.Context, db *DB) error {
	s.n++
	value := fmt.Sprintf("%d %0100d", s.n, 0)
	items := func(yield func(engine.Write, error) bool) {
		for i := range 20 {
			key := fmt.Sprintf("k%02d", i*3)
			s.open[key] = value
			if !yield(engine.Write{Key: key, Value: []byte(value)}, nil) {
				return
			}
		}
	}
	if _, err := db.Load(ctx, items, engine.Replace); err != nil {
		return err
	}
	for i := range 20 {
		key := fmt.Sprintf("k%02d", i*3)
		s.acked[key] = value
		delete(s.open, key)
	}
	return nil
}

// differ returns which key does not have its acknowledged value, or "".
func (s *survivorRun) differ(db *DB) string {
	got, _, err := fixture.Dump(db, engine.Newest)
	if err != nil {
		return err.Error()
	}
	for key, want := range s.acked {
		value := got[string(table.AppendKey(nil, "", key))].Value
		if open, ok := s.open[key]; value != want && (!ok || value != open) {
			return fmt.Sprintf("key %q = %.20q, want %.20q", key, value, want)
		}
	}
	return ""
}
