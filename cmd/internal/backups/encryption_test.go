package backups

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
	"kvsh/format/secret"
	"kvsh/scripts/search"

	"filippo.io/age"
)

// openDatabase returns a database whose keys have these values.
func openDatabase(t *testing.T, values ...[]byte) (db *local.DB, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "notes.kv")
	db, err := local.Open(path, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	_, err = db.Load(t.Context(), func(yield func(engine.Write, error) bool) {
		for i, value := range values {
			if !yield(engine.Write{Key: fmt.Sprint("key", i), Value: value}, nil) {
				return
			}
		}
	}, engine.Replace)
	if err != nil {
		t.Fatal(err)
	}
	return db, path
}

func newKey(t *testing.T) (Recipients, *Keys) {
	t.Helper()
	identity, err := secret.NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	return Recipients{identity.Recipient()}, keysOf(identity)
}

// saveValues saves an encrypted snapshot with these values, and returns its path and its bytes.
func saveValues(t *testing.T, to Recipients, values ...[]byte) (path string, file []byte) {
	t.Helper()
	db, database := openDatabase(t, values...)
	path = filepath.Join(t.TempDir(), "notes.kvs.age")
	if _, err := Save(t.Context(), db, database, path, to); err != nil {
		t.Fatalf("Save() = %v", err)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return path, file
}

// checkRejected writes a damaged snapshot to path, and checks that it is rejected with and without the key.
func checkRejected(t *testing.T, what, path string, damaged []byte, keys *Keys) {
	t.Helper()
	if err := os.WriteFile(path, damaged, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := VerifyChecksum(t.Context(), path); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("%s: VerifyChecksum() = %v, want damage", what, err)
	}
	// Damage to the wrapped file key looks like another recipient, and damage to the first line like another format.
	_, err := Verify(t.Context(), path, keys)
	if !errors.Is(err, engine.ErrDamaged) && !errors.Is(err, ErrOtherKey) && !errors.Is(err, backup.ErrNoSnapshot) {
		t.Errorf("%s: Verify() = %v, want damage", what, err)
	}
	if Detect(damaged) == Plain {
		return // Unpack only copies it
	}
	plain, err := UnpackFile(t.Context(), path, filepath.Dir(path), keys)
	if err == nil {
		plain.Close()
	}
	if !errors.Is(err, engine.ErrDamaged) && !errors.Is(err, ErrOtherKey) {
		t.Errorf("%s: UnpackFile() = %v, want damage", what, err)
	}
}

func TestFlipsAndCutsAreFound(t *testing.T) {
	to, keys := newKey(t)
	path, file := saveValues(t, to, []byte("Ada"))
	want, _, err := ReadHeaderMetadata(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := range file {
		if i > 400 && i%16 != 0 && i < len(file)-1 {
			continue // the header is shorter, and one tag covers all of the payload
		}
		flipped := slices.Clone(file)
		flipped[i] ^= 1 << (i % 8)
		checkRejected(t, fmt.Sprint("flip at ", i), path, flipped, keys)
		if got, _, err := ReadHeaderMetadata(path); err == nil && got != want {
			t.Errorf("flip at %d: ReadHeaderMetadata() = %+v, want an error or %+v", i, got, want)
		}
		checkRejected(t, fmt.Sprint("cut at ", i), path, file[:i], keys)
		if _, _, err := ReadHeaderMetadata(path); !errors.Is(err, engine.ErrDamaged) {
			t.Errorf("cut at %d: ReadHeaderMetadata() = %v, want damage", i, err)
		}
	}
}

func TestDamageIsFoundInEveryChunk(t *testing.T) {
	const sealedChunk = 64<<10 + 16
	r := search.Rand(t)
	values := make([][]byte, 300)
	for i := range values {
		for range 1000 {
			values[i] = append(values[i], byte(r.Uint32()))
		}
	}
	to, keys := newKey(t)
	path, file := saveValues(t, to, values...)
	if info, err := Verify(t.Context(), path, keys); err != nil || info.Keys != 300 {
		t.Fatalf("Verify() = %+v, %v, want 300 keys", info, err)
	}
	header, err := age.ExtractHeader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	for start := len(header) + 16; start < len(file); start += sealedChunk { // after the nonce
		flipped := slices.Clone(file)
		flipped[start+r.IntN(min(sealedChunk, len(file)-start))] ^= 1
		checkRejected(t, fmt.Sprint("flip after ", start), path, flipped, keys)
		checkRejected(t, fmt.Sprint("cut at ", start), path, file[:start], keys)
	}
	checkRejected(t, "one more byte", path, append(file, 0), keys)
}

func TestHeaderMustDescribeTheContent(t *testing.T) {
	db, _ := openDatabase(t, []byte("Ada"))
	to, keys := newKey(t)
	var (
		file      bytes.Buffer
		plaintext io.WriteCloser
	)
	begin := func(info backup.Info) (_ io.Writer, err error) {
		info.Rev++
		plaintext, err = age.Encrypt(&file, &metadataRecipient{Recipient: to[0], metadata: headerMetadata{Info: info, recipients: to.Digest()}})
		return plaintext, err
	}
	_, err := db.SaveSnapshot(t.Context(), engine.Newest, local.SnapshotOptions{Begin: begin})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "notes.kvs.age")
	if err := errors.Join(plaintext.Close(), os.WriteFile(path, file.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	if info, _, err := ReadHeaderMetadata(path); err != nil || info.Rev != 2 {
		t.Fatalf("ReadHeaderMetadata() = %+v, %v, want revision 2", info, err)
	}
	if _, err := InfoOf(t.Context(), path, keys); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("InfoOf() = %v, want damage", err)
	}
	if _, err := Unpack(t.Context(), &file, "stdin", t.TempDir(), keys); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("Unpack() = %v, want damage", err)
	}
}

func TestVerifyNeedsNoTemporaryFile(t *testing.T) {
	to, keys := newKey(t)
	path, _ := saveValues(t, to, []byte("Ada"))
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	if _, err := Verify(t.Context(), path, keys); err != nil {
		t.Errorf("Verify() = %v", err)
	}
}

func TestPostQuantumRecipients(t *testing.T) {
	var to Recipients
	var keys *Keys
	for range 2 {
		identity, err := age.GenerateHybridIdentity()
		if err != nil {
			t.Fatal(err)
		}
		to, keys = append(to, identity.Recipient()), keysOf(identity)
	}
	path, _ := saveValues(t, to, []byte("Ada"))
	if _, err := Verify(t.Context(), path, keys); err != nil {
		t.Errorf("Verify() = %v", err)
	}
	classic, _ := newKey(t)
	if _, err := age.Encrypt(io.Discard, &metadataRecipient{Recipient: to[0]}, classic[0]); err == nil {
		t.Error("Encrypt() to post-quantum and classic keys = nil, want an error")
	}
}
