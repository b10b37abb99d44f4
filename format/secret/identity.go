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
	"syscall"
	"time"

	"filippo.io/age"
)

// The environment variables that say where the identity is.
const (
	FileVariable    = "KVSH_IDENTITY"
	CommandVariable = "KVSH_IDENTITY_COMMAND"
)

// ErrNoIdentity means that the identity file does not exist.
var ErrNoIdentity = errors.New("no identity")

// A Source says where the user's age identities (private keys) are. Exactly one of its fields is set.
type Source struct {
	File    string // in the format of age-keygen
	Command string // a command for sh that prints such a file
}

// Locate returns the source that the environment names. The default is the file kvsh/identity in $XDG_CONFIG_HOME or ~/.config.
func Locate(getenv func(string) string) (Source, error) {
	s := Source{File: getenv(FileVariable), Command: getenv(CommandVariable)}
	config, home := getenv("XDG_CONFIG_HOME"), getenv("HOME")
	switch {
	case s.File != "" && s.Command != "":
		return Source{}, fmt.Errorf("both %s and %s are set; unset one of them", FileVariable, CommandVariable)
	case isPrivateKey(s.File) || isPrivateKey(s.Command): // later messages would quote it
		return Source{}, fmt.Errorf("%s must name a file, and %s a command; neither can hold the key itself", FileVariable, CommandVariable)
	case s != Source{}:
		return s, nil
	case filepath.IsAbs(config):
		return Source{File: filepath.Join(config, "kvsh", "identity")}, nil
	case home != "":
		return Source{File: filepath.Join(home, ".config", "kvsh", "identity")}, nil
	}
	return Source{}, fmt.Errorf("cannot find the identity: there is no home directory, and %s is not set", FileVariable)
}

func isPrivateKey(text string) bool {
	_, err := age.ParseIdentities(bytes.NewBufferString(text))
	return err == nil
}

// String names the source in a message. It does not quote the command, which may contain a password.
func (s Source) String() string {
	if s.Command != "" {
		return "the output of " + CommandVariable
	}
	return s.File
}

// Load returns at least one identity, or an error that names the source. If the file does not exist, the error is
// ErrNoIdentity. A command writes its prompts and errors to stderr.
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

func (s Source) parse(r io.Reader) ([]age.Identity, error) {
	identities, err := age.ParseIdentities(r)
	if err != nil {
		return nil, fmt.Errorf("%s is not an age identity (AGE-SECRET-KEY-1…): %v", s, err)
	}
	return identities, nil
}

// Recipient returns the public key of an identity that Load returned.
func Recipient(identity age.Identity) (age.Recipient, error) {
	switch identity := identity.(type) {
	case *age.X25519Identity:
		return identity.Recipient(), nil
	case *age.HybridIdentity:
		return identity.Recipient(), nil
	}
	return nil, fmt.Errorf("cannot encrypt to an identity of type %T", identity)
}

// Create writes a new identity to s.File, with mode 0600, and makes it durable. It never replaces a file: if another process
// was faster, it returns false.
func (s Source) Create() (created bool, err error) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return false, err
	}
	text := fmt.Sprintf("# created: %s\n# public key: %s\n%s\n", time.Now().Format(time.RFC3339), identity.Recipient(), identity)
	err = createFile(s.File, text)
	if errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("cannot create the identity %s: %v", s.File, err)
	}
	return true, nil
}

// createFile links a complete temporary file to name, so that neither a crash nor a concurrent reader sees a partial file.
func createFile(name, text string) error {
	dir := filepath.Dir(name)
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
	parent := filepath.Dir(dir)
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
