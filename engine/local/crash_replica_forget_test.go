//go:build crash

package local

import (
	"fmt"
	"path/filepath"
	"testing"

	"kvsh/engine/disk/log"
	"kvsh/engine/vfs"
	"kvsh/engine/vfs/crashfs"
	"kvsh/scripts/search"
)

// A replica with an old copy crashes after each call while it repeats a forget. The next send must
// succeed, and leave no erased value and all others. If the first send has succeeded, that is
// already so without another one.
func TestCrashReplicaForgets(t *testing.T) {
	w, r := newForgetWorld(t), search.Rand(t)
	sourceFS := crashfs.Mount(crashfs.NewDisk())
	defer sourceFS.Unmount()
	w.fsys, w.source = sourceFS, filepath.Join(sourceFS.Path(), "source.kv")
	on := func(fsys *crashfs.FS, boot byte) (path string, o Options) {
		o = w.options()
		o.FS, o.openAppender, o.boot, o.Wait = fsys, log.OpenAppender, vfs.BootID{boot}, -1
		return filepath.Join(fsys.Path(), "copy.kv"), o
	}

	// The replica falls behind, and is renewed.
	fsys := crashfs.Mount(crashfs.NewDisk())
	defer fsys.Unmount()
	path, o := on(fsys, 1)
	for range 2 {
		w.set("", "token")
		w.set("", "rent")
		w.trim()
		w.must(w.trySend(w.source, path, 1<<40, o))
	}
	if paths, err := OldCopies(path, o); err != nil || len(paths) != 1 {
		t.Fatalf("OldCopies = %q, %v, want one", paths, err)
	}

	w.set("", "token")
	w.forgetKey("token")
	later := w.set("", "token")
	had := w.readable(path, o)
	had[later] = true
	first := fsys.Ops()
	w.must(w.trySend(w.source, path, 1<<40, o))

	history, seen := fsys.History(), make(map[string]bool)
	for at := first; at <= len(history.Ops); at++ {
		for _, model := range crashModels {
			boot := byte(2)
			if model == crashfs.Kill {
				boot = 1
			}
			history.States(at, model, firstPassEffort, r, func(s *crashfs.State) bool {
				hasSucceeded := at == len(history.Ops)
				key := fmt.Sprint(s.Sum, boot, hasSucceeded)
				if seen[key] {
					return true
				}
				seen[key] = true

				crashed := crashfs.Mount(s.Disk())
				defer crashed.Unmount()
				defer func() {
					if t.Failed() {
						t.Logf("after call %d of %d, model %v: %v\n%q", at, len(history.Ops), model, s, s.Disk().Paths())
					}
				}()
				path, o := on(crashed, boot)
				if !hasSucceeded {
					w.must(w.trySend(w.source, path, 1<<40, o))
				}
				w.checkErased(path, o, had)
				return true
			})
		}
	}
	t.Logf("%d calls, %d distinct disks", len(history.Ops)-first, len(seen))
}
