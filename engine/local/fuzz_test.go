package local

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// These are the fuzz tests of the file formats. Each corrects the checksums, because otherwise
// reading would stop there. Content of any kind must not make the engine panic. If the engine
// refuses it, the error must be ErrDamaged or ErrNewer. If it accepts it, encoding and decoding
// must not change it.

// refusal fails the test unless the error is ErrDamaged with a file, or ErrNewer.
func refusal(t *testing.T, err error) {
	t.Helper()
	if !fixture.IsHonest(err) {
		t.Fatalf("error %v, want damaged or newer", err)
	}
}

// goldenFile returns a file of the golden database.
func goldenFile(f *testing.F, pattern string) []byte {
	f.Helper()
	names, err := filepath.Glob(filepath.Join(goldenDir, pattern))
	if err != nil || len(names) == 0 {
		f.Fatalf("no %s in the golden database: %v", pattern, err)
	}
	b, err := os.ReadFile(names[0])
	if err != nil {
		f.Fatal(err)
	}
	return b
}

// body returns the content of MANIFEST without the last line, which is the checksum.
func body(b []byte) []byte { return b[:len(b)-len("checksum 00000000\n")] }

// withChecksum appends the last line to a content of MANIFEST.
func withChecksum(body []byte) []byte {
	return fmt.Appendf(bytes.Clone(body), "checksum %08x\n", crc32.ChecksumIEEE(body))
}

func FuzzManifest(f *testing.F) {
	f.Add(body(goldenFile(f, manifest.File)))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := manifest.Decode(manifest.File, withChecksum(text))
		if err != nil {
			refusal(t, err)
			return
		}
		again, err := manifest.Decode(manifest.File, m.Encode())
		if m.Flushed.NoSum {
			m.Flushed.Sum = 0
		}
		if err != nil || !reflect.DeepEqual(again, m) {
			t.Fatalf("%+v is read again as %+v, %v", m, again, err)
		}
		m.FirstReadable()
		m.NextRun()
		nextTierMerge(m, &defaultSizes)
		nextSweep(m, &defaultSizes)
		view.NewRuns(m.Tables, nil)
	})
}

// fuzzTableFile adds a table to the seeds, as it is and with corrected checksums.
func fuzzTableFile(f *testing.F, data []byte) {
	f.Add(data, true)
	f.Add(data, false)
}

// FuzzSnapshot opens any bytes as a snapshot, verifies them and reads all of them. Run it with
// -fuzzminimizetime 5x.
func FuzzSnapshot(f *testing.F) {
	dir := filepath.Join(f.TempDir(), "db")
	db := openTest(f, dir, Options{Now: fixture.NewClock().Now})
	if _, err := fixture.UpdateAll(db, set(0, 20, 30)); err != nil {
		f.Fatal(err)
	}
	path := filepath.Join(f.TempDir(), "a.kvs")
	if _, err := db.Snapshot(f.Context(), path); err != nil {
		f.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		f.Fatal(err)
	}
	fuzzTableFile(f, data)
	f.Fuzz(func(t *testing.T, data []byte, forged bool) {
		data = bytes.Clone(data)
		if forged {
			tabletest.Forge(data)
		}
		fsys := fixture.ImageFS{Img: fixture.Image{"a.kvs": data}}
		if _, err := backup.Verify(t.Context(), fsys, "a.kvs"); err != nil {
			if !errors.Is(err, backup.ErrNoSnapshot) && !errors.Is(err, engine.ErrDamaged) {
				refusal(t, err)
			}
			return
		}
		db, err := Open("a.kvs", Options{FS: fsys, ReadOnly: true, Now: func() time.Time { return time.UnixMilli(1) }})
		if err != nil {
			t.Fatalf("Open of an intact snapshot = %v", err)
		}
		defer db.Close()
		if _, _, err := fixture.Dump(db, engine.Newest); err != nil {
			t.Fatalf("read of an intact snapshot = %v", err)
		}
	})
}

// sealStream corrects the checksums of a stream of Send, as far as it has complete parts.
func sealStream(b []byte) {
	if len(b) < streamHeaderSize {
		return
	}
	le := binary.LittleEndian
	sum := crc32.ChecksumIEEE(b[:streamHeaderSize])
	for b = b[streamHeaderSize:]; len(b) >= 9; {
		n := int(le.Uint32(b[1:]))
		if n > len(b)-9 {
			return
		}
		if content := b[5 : 5+n]; (b[0] == partMore || b[0] == partRecord) && n > 4 {
			le.PutUint32(content[n-4:], crc32.ChecksumIEEE(content[:n-4]))
		}
		sum = crc32.Update(sum, crc32.IEEETable, b[:5+n])
		le.PutUint32(b[5+n:], sum)
		b = b[9+n:]
	}
}

// FuzzReceive reads any bytes as a stream of Send. If they make a database, that is intact.
func FuzzReceive(f *testing.F) {
	o := Options{Now: fixture.NewClock().Now, sizes: lawSizes}
	db := openTest(f, filepath.Join(f.TempDir(), "db"), o)
	for i := range 3 {
		if _, err := fixture.UpdateAll(db, set(i, 5*i+3, 300)); err != nil { // the last one arrives in parts
			f.Fatal(err)
		}
	}
	var stream bytes.Buffer
	if _, err := db.Send(f.Context(), &stream, nil, false); err != nil {
		f.Fatal(err)
	}
	f.Add(stream.Bytes(), true)
	f.Add(stream.Bytes(), false)
	f.Fuzz(func(t *testing.T, data []byte, forged bool) {
		data = bytes.Clone(data)
		if forged {
			sealStream(data)
		}
		fsys := vfs.NewMemory()
		o := Options{Now: fixture.NewClock().Now, sizes: lawSizes, FS: fsys, openAppender: openFileAppender(fsys)}
		res, err := Receive(t.Context(), "db", bytes.NewReader(data), nil, false, o)
		isForgedDigest := forged && errors.Is(err, ErrNewCopy)
		if err != nil && !isForgedDigest && !errors.Is(err, ErrStream) && !errors.Is(err, engine.ErrInvalid) && !errors.Is(err, backup.ErrNoSnapshot) {
			refusal(t, err)
		}
		if res.Rev == 0 {
			return
		}
		copied := mustOpen(t, "db", o)
		defer copied.Close()
		if _, rev, err := fixture.Dump(copied, engine.Newest); err != nil || rev != res.Rev {
			t.Fatalf("the copy is at revision %d, %v, want %d", rev, err, res.Rev)
		}
	})
}

// A stream cannot make the receiver allocate memory for bytes that never arrive.
func TestReceiveAllocatesWhatArrives(t *testing.T) {
	stream := append([]byte(streamMagic), streamVersion, 0)
	stream = append(stream, make([]byte, 16)...)
	stream = append(binary.LittleEndian.AppendUint32(append(stream, partStart), maxPartSize), "only this"...)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if _, err := Receive(t.Context(), filepath.Join(t.TempDir(), "db"), bytes.NewReader(stream), nil, false, Options{}); !errors.Is(err, ErrStream) {
		t.Errorf("Receive = %v, want ErrStream", err)
	}
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > 4<<20 {
		t.Errorf("Receive allocated %d bytes for a stream of %d", n, len(stream))
	}
}
