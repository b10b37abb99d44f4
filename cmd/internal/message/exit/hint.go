package exit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/remote"
	"kvsh/engine/vfs"
	"kvsh/format"
	"kvsh/format/secret"
	"kvsh/format/words"

	"golang.org/x/sys/unix"
)

// HintOf returns the advice to print after err, which may be zero. A hint that an Error in the
// chain carries comes first. Otherwise HintOf derives a hint from the cause, and the first matching
// case wins.
func HintOf(err error) notice.Notice {
	e := FindError(err, func(e *Error) bool { return !e.Hint.IsZero() })
	if e != nil {
		return e.Hint
	}

	var (
		syntax *words.SyntaxError
		failed *fs.PathError
	)
	switch {
	case errors.As(err, &syntax) && syntax.Hint != "":
		return notice.Hint(syntax.Hint)
	case errors.As(err, &syntax) && syntax.ShellOnly != "":
		return notice.Hint("to use it literally, quote it: '" + syntax.ShellOnly + "'")
	case lacksTempDir(err):
		return notice.Hint("set TMPDIR to a directory that you can write to")
	case isTempDirFull(err):
		return notice.Hint("free space in " + os.TempDir() + ", or set TMPDIR to a directory on another disk")
	case errors.Is(err, exec.ErrNotFound) && os.Getenv("PATH") == "":
		return notice.Hint("PATH is not set; set it, or give the program's full path")
	case errors.Is(err, unix.ENOEXEC):
		return notice.Hint("a script needs a first line such as #!/bin/sh")
	case errors.Is(err, engine.ErrReplica):
		return notice.Hint("to make it independent", "config", "replica", "off")
	case errors.Is(err, remote.ErrCutOff):
		return notice.Hint(`use the master; if it is gone, "snapshot save --history FILE.kvs" rescues the data of the replica`)
	case errors.Is(err, engine.ErrBeforeFirst):
		return notice.Notice{} // keeping more history would not help
	case IsSkipped(err):
		return notice.Hint("that revision may be from the lost database; to find the commit that you mean", "log")
	case errors.Is(err, engine.ErrHistoryGone):
		return notice.Hint("see how long history is kept (unless you raise that, it also has a size limit)", "config", "history.keep")
	case errors.Is(err, engine.ErrServerTxTooLarge):
		return notice.Hint("use smaller transactions, " + serverTxLimits)
	case FindError(err, func(e *Error) bool { return e.Code != 0 }) != nil:
		// A command has chosen the status itself. Its own message is sufficient, so the general
		// advice below does not apply.
		return notice.Notice{}
	case errors.Is(err, engine.ErrUnknownOutcome):
		return notice.Hint("the write may have committed; check before you retry")
	case errors.Is(err, format.ErrEnvName):
		return notice.Hint("exec can rename keys, with --upper or NAME=KEY")
	case errors.Is(err, engine.ErrConflict):
		return notice.Hint("nothing was written; run the transaction again")
	case errors.Is(err, engine.ErrBusy):
		return notice.Hint("to wait longer, use --wait 5m")
	case errors.Is(err, engine.ErrNewer):
		return notice.Hint("this database needs a newer version of kvsh; nothing was changed")
	case errors.Is(err, engine.ErrTxTooLarge):
		return notice.Hint("use import, which has no transaction size limit")
	case errors.Is(err, fs.ErrPermission) && isOnFAT(err):
		return notice.Hint(fmt.Sprintf("on FAT and exFAT, ownership is set at mount time: mount the disk with -o uid=%d,gid=%d", os.Geteuid(), os.Getegid()))
	case errors.Is(err, fs.ErrPermission) && errors.As(err, &failed) && failed.Op == "mkdir":
		parent, _ := ospath.Abs(ospath.Dir(failed.Path))
		return notice.Hint("you need write permission on the parent directory " + parent)
	case errors.Is(err, fs.ErrPermission):
		return notice.Hint("you need read permission on the whole directory, and write permission to change it")
	}
	return notice.Hint(secretHint(err))
}

// serverTxLimits is the part of a hint that says how large a transaction on a server can be.
const serverTxLimits = "up to about 1,000 keys or 1.5 MiB on etcd and 100,000 keys on Redis"

// WithHintToSplit adds advice on splitting the command to err, if err says that the transaction is
// too large. It returns any other error as it is.
func WithHintToSplit(err error, advice string) error {
	switch {
	case errors.Is(err, engine.ErrServerTxTooLarge):
		return &Error{Err: err, Hint: notice.Hint(advice + "; a part can have " + serverTxLimits)}
	case errors.Is(err, engine.ErrTxTooLarge):
		return &Error{Err: err, Hint: notice.Hint(advice)}
	}
	return err
}

// lacksTempDir reports whether an error is about the temporary directory or a file in it, and no file can be created there.
func lacksTempDir(err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	if !ok {
		return false
	}
	dir, path := ospath.Clean(os.TempDir()), ospath.Clean(failed.Path)
	if path != dir && ospath.Dir(path) != dir {
		return false
	}
	return unix.Access(dir+"/.", unix.W_OK) != nil
}

// isTempDirFull reports whether the temporary directory had no room for one of kvsh's unlinked
// files. It recognizes such a file by its name, because the user's own files may be in that
// directory too.
func isTempDirFull(err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	isFull := errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
	if !ok || !isFull {
		return false
	}
	name, relErr := filepath.Rel(os.TempDir(), failed.Path)
	return relErr == nil && (strings.HasPrefix(name, ".kvsh-") || strings.HasPrefix(name, "kvsh-repair-"))
}

// isOnFAT reports whether an error is about a file on a FAT or exFAT disk. The file need not exist.
func isOnFAT(err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	if !ok {
		return false
	}

	// Go up to the nearest ancestor whose volume can be examined, which FreeKnown indicates.
	path := failed.Path
	for path != ospath.Dir(path) && !vfs.VolumeOf(path).FreeKnown {
		path = ospath.Dir(path)
	}
	return vfs.VolumeOf(path).FAT
}

// IdentityHint says how to give kvsh an identity that it cannot find.
const IdentityHint = "copy your identity file there, or set " + secret.FileVariable + " or " + secret.CommandVariable

// secretHint returns the hint for an error of package secret, or "".
func secretHint(err error) string {
	switch {
	case errors.Is(err, secret.ErrSecret):
		return "only get and exec decrypt a secret, as a whole; set --secret replaces it"
	case errors.Is(err, secret.ErrPlainOverSecret):
		return "set --secret and import --secret encrypt the new value; to store plain text, delete the key first"
	case errors.Is(err, secret.ErrNoIdentity):
		return IdentityHint
	case errors.Is(err, secret.ErrKeyInVariable):
		return "put the key in another variable, such as AGE_KEY, and set only " + secret.CommandVariable + "='printenv AGE_KEY'"
	case errors.Is(err, secret.ErrWrongIdentity):
		return "set " + secret.FileVariable + " to the identity file with which it was stored"
	case errors.Is(err, secret.ErrDamaged):
		return "get --at may find an intact version in the history; otherwise, store the secret again"
	}
	return ""
}

// IsSkipped reports whether err is about a revision that a restore has skipped.
func IsSkipped(err error) bool {
	_, ok := errors.AsType[*engine.SkippedError](err)
	return ok
}
