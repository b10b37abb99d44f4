package secret

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"kvsh/engine/ospath"

	"filippo.io/age"
)

// An identity is a private key of the encryption tool age. The user's identities come from a
// Source: a file, or a command that prints one. The first identity encrypts new secrets, and all of
// them are tried for decrypting. To rotate a key, AddKey puts a new one at the top of the file and
// marks the others as replaced (see replaced.go).
//
// Two concerns shape this file. Losing a key loses every secret that was encrypted to it, so a file
// is normally written under a temporary name and synced before it takes its place. And a key must
// not leak into a message, so errors quote neither the file's content nor the command.

// The environment variables that say where the identity is.
const (
	FileVariable    = "KVSH_IDENTITY"
	CommandVariable = "KVSH_IDENTITY_COMMAND"
)

// ErrNoIdentity means that the identity file does not exist.
var ErrNoIdentity = errors.New("no identity")

// ErrKeyInVariable means that one of the two variables holds a private key.
var ErrKeyInVariable = errors.New(FileVariable + " must name a file, and " + CommandVariable + " a command; neither can hold the key itself")

// A Source says where the user's age identities (private keys) are. Exactly one of its fields is set.
type Source struct {
	File    string // in the format of age-keygen
	Command string // a command for sh that prints such a file
}

// Locate returns the source that the environment names. The default is the file kvsh/identity in configDir, which is empty if
// the user has no such directory.
func Locate(getenv func(string) string, configDir string) (Source, error) {
	file, command := getenv(FileVariable), getenv(CommandVariable)
	switch {
	case file != "" && command != "":
		return Source{}, fmt.Errorf("both %s and %s are set; unset one of them", FileVariable, CommandVariable)
	case matches(privateKey, file), matches(`(?m:^)\s*`+privateKey, command):
		// Refuse a key here, because later messages could quote it.
		return Source{}, ErrKeyInVariable
	case command != "":
		return Source{Command: command}, nil
	case file != "":
		return Source{File: expandTilde(file, getenv("HOME"))}, nil
	case configDir != "":
		return Source{File: ospath.Lexical(configDir + "/kvsh/identity")}, nil
	}
	return Source{}, fmt.Errorf("cannot find the identity: there is no home directory, and %s is not set", FileVariable)
}

// privateKey matches the start of a private key of age, an age plugin or SSH, even if the key is mistyped or incomplete.
const privateKey = `((?i:AGE-(SECRET-KEY|PLUGIN)-(\w+-)?1\w{16})|-----BEGIN .*PRIVATE KEY)`

func matches(pattern, text string) bool {
	return text != "" && regexp.MustCompile(pattern).MatchString(text)
}

// expandTilde expands a leading ~/, which systemd, cron and quotes leave as it is. A file that exists under the literal name
// takes precedence, because release 0.3.0 created the identity there.
func expandTilde(file, home string) string {
	rest, hasTilde := strings.CutPrefix(file, "~/")
	if !hasTilde || home == "" {
		return file
	}
	if _, err := os.Stat(file); err == nil {
		return file
	}
	return ospath.Lexical(home + "/" + rest)
}

// String names the source in a message. It does not quote the command, which may contain a password.
func (s Source) String() string {
	if s.Command != "" {
		return "the output of " + CommandVariable
	}
	return s.File
}

// Load returns at least one identity, or an error that names the source. The first identity is for encrypting, so the keys
// that AddKey has replaced come last. If the file does not exist, the error is ErrNoIdentity. A command writes its prompts and
// errors to stderr.
func (s Source) Load(ctx context.Context, stderr io.Writer) ([]age.Identity, error) {
	if s.Command != "" {
		return s.run(ctx, stderr)
	}
	f, err := os.Open(s.File)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s does not exist", ErrNoIdentity, s.File)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the identity: %v", err)
	}
	defer f.Close()
	return s.parse(f)
}

func (s Source) run(ctx context.Context, stderr io.Writer) ([]age.Identity, error) {
	// The command gets no stdin, which may hold the value or a script. Password managers prompt on /dev/tty.
	c := exec.CommandContext(ctx, "/bin/sh", "-c", s.Command)
	c.Env = append(os.Environ(), CommandVariable+"=") // a command that runs kvsh must not recurse
	c.Stderr = stderr
	c.WaitDelay = time.Second // an agent that the command starts may keep the pipe open

	out, err := c.Output()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return nil, fmt.Errorf("cannot get the identity from %s: %v", CommandVariable, err)
	}
	return s.parse(bytes.NewReader(out))
}

// parse reads an identity file, and moves the keys that it marks as replaced to the end.
func (s Source) parse(r io.Reader) ([]age.Identity, error) {
	var text strings.Builder
	in := &errorRecorder{r: r}
	identities, err := age.ParseIdentities(io.TeeReader(in, &text))
	if in.err != nil {
		return nil, fmt.Errorf("cannot read the identity: %v", in.err)
	}
	if err != nil {
		// Leave out age's error, which can quote a line of the file.
		return nil, fmt.Errorf("%s is not an age identity (AGE-SECRET-KEY-1…)", s)
	}
	return demoteReplaced(identities, replacedKeys(text.String())), nil
}

// An errorRecorder remembers that a read has failed. The errors of age do not wrap their cause, so
// they do not tell a failed read from a malformed key.
type errorRecorder struct {
	r   io.Reader
	err error // never io.EOF
}

func (e *errorRecorder) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	if err != nil && err != io.EOF {
		e.err = err
	}
	return n, err
}

// Recipient returns the public key of an identity that Load returned. If all keys of the source
// have been replaced, it fails for the first identity, so that nothing is encrypted to a replaced
// key.
func Recipient(identity age.Identity) (age.Recipient, error) {
	switch identity := identity.(type) {
	case *age.X25519Identity:
		return identity.Recipient(), nil
	case *age.HybridIdentity:
		return identity.Recipient(), nil
	case decryptOnly:
		return nil, errAllReplaced
	}
	return nil, fmt.Errorf("cannot encrypt to an identity of type %T", identity)
}

// IsPostQuantum reports whether a public key is post-quantum (age1pq1…), as age-keygen makes them by
// default since age 1.4.
func IsPostQuantum(recipient age.Recipient) bool {
	_, isHybrid := recipient.(*age.HybridRecipient)
	return isHybrid
}

// NewIdentity generates an X25519 key, which every version of the age program can use.
func NewIdentity() (*age.X25519Identity, error) {
	//lint:ignore SA1019 A post-quantum key needs age 1.3, and adds more than a kilobyte to every secret.
	return age.GenerateX25519Identity()
}

// Create writes a new identity to s.File, with mode 0600, and makes it durable. It never replaces a file: if another process
// was faster, it returns false.
func (s Source) Create() (created bool, err error) {
	identity, err := NewIdentity()
	if err != nil {
		return false, err
	}
	err = createFile(s.File, keyText(identity, identity.Recipient()))
	if errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("cannot create the identity %s: %v", s.File, err)
	}
	return true, nil
}

// keyText returns a key pair as age-keygen writes it.
func keyText(private, public fmt.Stringer) string {
	return fmt.Sprintf("# created: %s\n# public key: %s\n%s\n", time.Now().Format(time.RFC3339), public, private)
}

// ErrNotAFile means that kvsh cannot change the identity, because it comes from a command or a pipe.
var ErrNotAFile = errors.New("the identity is not in a regular file, so kvsh cannot add a key to it")

// AddKey puts a new key at the top of s.File, where it becomes the key for encrypting, and makes the change durable. The
// other keys stay, because backups and other databases still need them, and comments mark them as replaced. The new key is
// post-quantum if the first one was.
func (s Source) AddKey() error {
	if info, err := os.Stat(s.File); err != nil || !info.Mode().IsRegular() {
		return ErrNotAFile
	}
	if err := s.prependKey(); err != nil {
		return fmt.Errorf("cannot add a key to %s: %v", s.File, err)
	}
	return nil
}

// prependKey atomically replaces s.File with a file that holds a new key, the lines that mark the
// old keys as replaced, and the old content. If s.File is a symbolic link, it replaces the target.
func (s Source) prependKey() error {
	name, err := filepath.EvalSymlinks(s.File)
	if err != nil {
		return err
	}

	// Without a lock, one of two concurrent calls could drop the other's key after secrets were encrypted to it.
	dir, err := os.Open(ospath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}

	old, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	identities, err := s.parse(bytes.NewReader(old))
	if err != nil {
		return err
	}
	key, err := generateLike(unwrap(identities[0]))
	if err != nil {
		return err
	}

	f, err := os.CreateTemp(dir.Name(), ".identity-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	keepOwner(f, name)
	if err := writeAndClose(f, key+replacedText(identities)+"\n"+string(old)); err != nil {
		return err
	}

	if err := os.Rename(f.Name(), name); err != nil {
		return err
	}
	return syncDirectory(dir.Name())
}

// keepOwner gives f the owner and group of the file that it will replace. Otherwise a run as root
// would leave a file that the user cannot read. It does nothing where that is not allowed.
func keepOwner(f *os.File, replaced string) {
	var old syscall.Stat_t
	if syscall.Stat(replaced, &old) == nil {
		_ = f.Chown(int(old.Uid), int(old.Gid))
	}
}

// generateLike returns the text of a new key of the same type as model.
func generateLike(model age.Identity) (string, error) {
	if _, isHybrid := model.(*age.HybridIdentity); isHybrid {
		identity, err := age.GenerateHybridIdentity()
		if err != nil {
			return "", err
		}
		return keyText(identity, identity.Recipient()), nil
	}
	identity, err := NewIdentity()
	if err != nil {
		return "", err
	}
	return keyText(identity, identity.Recipient()), nil
}

// createFile durably creates a file, or fails with fs.ErrExist. It links a complete temporary file
// to name, so that neither a crash nor a concurrent reader sees a partial file. On a file system
// without hard links, it writes to name directly.
func createFile(name, text string) error {
	dir := ospath.Dir(name)
	if err := createDirectory(dir); err != nil {
		return err
	}

	f, err := os.CreateTemp(dir, ".identity-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if err := writeAndClose(f, text); err != nil {
		return err
	}

	if err := os.Link(f.Name(), name); err != nil {
		// Either name exists, which O_EXCL reports too, or the file system has no hard links.
		f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		if err := writeAndClose(f, text); err != nil {
			return errors.Join(err, os.Remove(name))
		}
	}
	return syncDirectory(dir)
}

func writeAndClose(f *os.File, text string) error {
	_, err := f.WriteString(text)
	return errors.Join(err, f.Sync(), f.Close())
}

// createDirectory is like os.MkdirAll, but the new directories survive a power failure.
func createDirectory(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := ospath.Dir(dir)
	if parent != dir {
		if err := createDirectory(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncDirectory(parent)
}

func syncDirectory(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.Sync(); !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, syscall.EINVAL) {
		return err
	}
	return nil // some network file systems cannot sync a directory
}
