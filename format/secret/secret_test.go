package secret

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"kvsh/scripts/search"

	"filippo.io/age"
)

func newIdentity(t *testing.T) *age.X25519Identity {
	t.Helper()
	identity, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	return identity
}

func TestRoundTrip(t *testing.T) {
	identity := newIdentity(t)
	for _, plain := range []string{"", "token", "a\x00\xff\n", strings.Repeat("x", 64<<10), strings.Repeat("x", 64<<10+1)} {
		value, err := Encrypt([]byte(plain), identity.Recipient())
		if err != nil || !Is(value) {
			t.Fatalf("Encrypt(%.20q) = %.20q, %v, want a secret", plain, value, err)
		}
		if got, err := Decrypt(value, []age.Identity{identity}); err != nil || string(got) != plain {
			t.Errorf("Decrypt = %.20q, %v, want %.20q", got, err, plain)
		}
		if _, err := Decrypt(value, []age.Identity{newIdentity(t)}); !errors.Is(err, ErrWrongIdentity) {
			t.Errorf("Decrypt with another identity = %v, want %v", err, ErrWrongIdentity)
		}
	}
}

// A secret that is truncated or changed at any byte after the marker is still a secret, and does not decrypt.
func TestDamageIsDetected(t *testing.T) {
	identity := newIdentity(t)
	value, err := Encrypt([]byte("token"), identity.Recipient())
	if err != nil {
		t.Fatal(err)
	}
	for i := len(Marker); i < len(value); i++ {
		flipped := bytes.Clone(value)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, value[:i]} {
			got, err := Decrypt(damaged, []age.Identity{identity})
			if !Is(damaged) || got != nil || (!errors.Is(err, ErrDamaged) && !errors.Is(err, ErrWrongIdentity)) {
				t.Errorf("Decrypt(%q) = %q, %v, want an error", damaged, got, err)
			}
		}
	}
}

func TestOrdinaryValuesAreNotSecrets(t *testing.T) {
	file := "age-encryption.org/v1\n-> X25519 "
	for _, value := range []string{
		"", Placeholder, "secret:x", "kvsh-secret", " " + Marker, file, base64.StdEncoding.EncodeToString([]byte(file)),
		"-----BEGIN AGE ENCRYPTED FILE-----\n",
	} {
		if Is([]byte(value)) {
			t.Errorf("Is(%q) = true, want false", value)
		}
	}
}

func TestLocate(t *testing.T) {
	t.Chdir(t.TempDir())
	if _, err := (Source{File: "~/literal"}).Create(); err != nil {
		t.Fatal(err)
	}
	key := newIdentity(t).String()
	for _, c := range []struct {
		file, command, configDir string
		want                     Source // zero: an error
	}{
		{configDir: "/c", want: Source{File: "/c/kvsh/identity"}},
		{file: "f", configDir: "/c", want: Source{File: "f"}},
		{file: "~/key", want: Source{File: "/h/key"}},
		{file: "~/literal", want: Source{File: "~/literal"}},
		{file: "age-secret-key-1.txt", want: Source{File: "age-secret-key-1.txt"}},
		{command: "echo " + key, want: Source{Command: "echo " + key}},
		{file: "f", command: "c"},
		{file: key},
		{file: "'" + key[:len(key)-1]},
		{file: strings.ToLower(key)},
		{file: "-----BEGIN OPENSSH PRIVATE KEY-----\nb3Bl"},
		{command: "# created: today\n" + key[:len(key)-1]},
		{},
	} {
		env := map[string]string{"HOME": "/h", FileVariable: c.file, CommandVariable: c.command}
		got, err := Locate(func(name string) string { return env[name] }, c.configDir)
		if got != c.want || (err != nil) != (c.want == Source{}) {
			t.Errorf("Locate(%v, %q) = %#v, %v, want %#v", env, c.configDir, got, err, c.want)
		}
	}
}

// Concurrent calls of AddKey lose no key, keep the type of the first one, and write through a symbolic link.
func TestAddKeyKeepsEveryKey(t *testing.T) {
	first, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	target := Source{File: filepath.Join(t.TempDir(), "key.txt")}
	link := Source{File: filepath.Join(t.TempDir(), "identity")}
	if err := errors.Join(os.WriteFile(target.File, []byte(first.String()), 0o600), os.Symlink(target.File, link.File)); err != nil {
		t.Fatal(err)
	}
	const added = 4
	var wg sync.WaitGroup
	for range added {
		wg.Go(func() {
			if err := link.AddKey(); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	identities, err := target.Load(t.Context(), io.Discard)
	if err != nil || len(identities) != added+1 {
		t.Fatalf("Load = %d keys, %v, want %d", len(identities), err, added+1)
	}
	for i, identity := range identities {
		hybrid, ok := identity.(*age.HybridIdentity)
		if !ok || (hybrid.String() == first.String()) != (i == added) {
			t.Errorf("key %d is a %T, want post-quantum keys with the old one last", i, identity)
		}
	}
}

// However the lines of an old and a new identity file are mixed, the first identity is the newest, and all keys are loaded.
func TestReplacedKeyIsNeverFirst(t *testing.T) {
	source := Source{File: filepath.Join(t.TempDir(), "identity")}
	read := func() []string {
		text, err := os.ReadFile(source.File)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Split(string(text), "\n")
	}
	load := func(lines []string) []age.Identity {
		if err := os.WriteFile(source.File, []byte(strings.Join(lines, "\r\n")), 0o600); err != nil {
			t.Fatal(err)
		}
		identities, err := source.Load(t.Context(), io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		return identities
	}
	if _, err := source.Create(); err != nil {
		t.Fatal(err)
	}
	oldest := read()
	if err := errors.Join(source.AddKey(), source.AddKey()); err != nil {
		t.Fatal(err)
	}
	lines := read()
	newest := lines[2]
	lines = append(lines, oldest...)
	r := search.Rand(t)
	for range 50 {
		r.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
		if got := load(lines); len(got) != 4 || fmt.Sprint(got[0]) != newest {
			t.Fatalf("Load(%q) = %v, want 4 keys, and %s first", lines, got, newest)
		}
	}
	withoutNewest := load(slices.DeleteFunc(lines, func(line string) bool { return line == newest }))
	if _, err := Recipient(withoutNewest[0]); !errors.Is(err, errAllReplaced) {
		t.Errorf("Recipient of a replaced key = %v, want %v", err, errAllReplaced)
	}
}

// Of several concurrent creators one wins, and all of them load the winner's identity.
func TestCreateNeverReplaces(t *testing.T) {
	source := Source{File: filepath.Join(t.TempDir(), "config", "kvsh", "identity")}
	if _, err := source.Load(t.Context(), io.Discard); !errors.Is(err, ErrNoIdentity) {
		t.Fatalf("Load = %v, want %v", err, ErrNoIdentity)
	}
	var winners atomic.Int32
	var wg sync.WaitGroup
	loaded := make([]string, 4)
	for i := range loaded {
		wg.Go(func() {
			created, err := source.Create()
			if created {
				winners.Add(1)
			}
			identities, loadErr := source.Load(t.Context(), io.Discard)
			if err := errors.Join(err, loadErr); err != nil {
				t.Error(err)
				return
			}
			loaded[i] = identities[0].(*age.X25519Identity).String()
		})
	}
	wg.Wait()
	for _, identity := range loaded {
		if identity != loaded[0] || winners.Load() != 1 {
			t.Fatalf("%d identities were created, and loaded: %q", winners.Load(), loaded)
		}
	}
	if info, err := os.Stat(source.File); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("Stat = %v, %v, want mode 0600", info, err)
	}
}

func TestLoadFromCommand(t *testing.T) {
	key := newIdentity(t).String()
	for command, wantErr := range map[string]string{
		"echo " + key:              "",
		"echo " + key + "; exit 3": "exit status 3",
		"echo hunter2":             "is not an age identity",
		"echo ' " + key + "'":      "is not an age identity",
		"true":                     "is not an age identity",
	} {
		_, err := Source{Command: command}.Load(t.Context(), io.Discard)
		switch {
		case (err == nil) != (wantErr == ""), err != nil && !strings.Contains(err.Error(), wantErr):
			t.Errorf("Load(%q) = %v, want %q", command, err, wantErr)
		case err != nil && (strings.Contains(err.Error(), key) || strings.Contains(err.Error(), "hunter2")):
			t.Errorf("Load(%q) = %v, which reveals the output", command, err)
		}
	}
}

func TestAddKeyKeepsTheOwner(t *testing.T) {
	const user, group = 4001, 4002
	source := Source{File: filepath.Join(t.TempDir(), "identity")}
	if _, err := source.Create(); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(source.File, user, group); err != nil {
		t.Skip("only root can give a file away")
	}

	if err := source.AddKey(); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(source.File)
	if err != nil {
		t.Fatal(err)
	}
	if owner := info.Sys().(*syscall.Stat_t); owner.Uid != user || owner.Gid != group {
		t.Errorf("the file belongs to %d:%d, want %d:%d", owner.Uid, owner.Gid, user, group)
	}
}

// A file that cannot be read may hold the only key, so it must not be called invalid.
func TestLoadReportsReadError(t *testing.T) {
	_, err := Source{File: t.TempDir()}.Load(t.Context(), io.Discard)
	if err == nil || !strings.Contains(err.Error(), syscall.EISDIR.Error()) {
		t.Errorf("Load of a directory = %v, want %q", err, syscall.EISDIR)
	}
}
