package importer

import (
	"path/filepath"
	"strconv"
	"testing"

	"kvsh/engine"
)

// One repeat is found wherever it is, whether the fingerprints are in the file or stay in memory.
func TestRepeatFinderBeyondMemory(t *testing.T) {
	const keys = 2 * partitionCount * blockSize / fingerprintSize
	for dir, wantsFile := range map[string]bool{t.TempDir(): true, filepath.Join(t.TempDir(), "missing"): false} {
		for _, repeated := range []int{1, keys / 2, keys} {
			f := newRepeatFinder(dir)
			for n := 1; n <= keys; n++ {
				f.add(&engine.Write{Key: strconv.Itoa(n), Value: []byte("a")}, int64(n))
			}
			f.add(&engine.Write{Key: "2", Value: []byte("a")}, keys+1)
			f.add(&engine.Write{Family: "other", Key: "3", Value: []byte("b")}, keys+2)
			f.add(&engine.Write{Key: strconv.Itoa(repeated), Value: []byte("b")}, keys+3)
			f.add(&engine.Write{Key: "4", Value: []byte("b")}, keys+4)

			got, err := f.count()
			want := repeats{count: 3, firstDiffering: keys + 3, replaced: uint32(repeated)}
			if got != want || err != nil || (f.file != nil) != wantsFile {
				t.Errorf("count() in %s = %+v, %v with the file %v, want %+v", dir, got, err, f.file, want)
			}
			f.close()
		}
	}
}

// An endless input needs only bounded memory, and its recent repeats are still found.
func TestRecentKeysAreBounded(t *testing.T) {
	var recent recentKeys
	var found repeats
	finder := newRepeatFinder("")
	const keys = 2*maxRecentKeys + 10
	for i := range keys + 1 {
		w := engine.Write{Key: strconv.Itoa(min(i, keys-1))}
		recent.add(finder.fingerprintOf(&w, int64(i+1)), &found)
	}
	if found.count != 1 || len(recent.latest.slots) > 2*maxRecentKeys {
		t.Errorf("%d repeats in %d slots, want 1 in at most %d", found.count, len(recent.latest.slots), 2*maxRecentKeys)
	}
}
