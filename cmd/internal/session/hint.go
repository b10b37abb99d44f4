package session

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
	"kvsh/engine/manifest"
	"kvsh/engine/vfs"
	"kvsh/format"
	"kvsh/repl/words"
)

// hint returns advice for err, or "". A suggested command gets its own line so that it is easy to copy.
func (s *Session) hint(err error) string {
	e := FindError(err, func(e *Error) bool { return e.DB != "" })
	if e != nil {
		other := *s
		other.LineDB, s = e.DB, &other
	}
	text, next := hintOf(err)
	command := ""
	var (
		owner  *engine.OwnerError
		fixed  *backup.FixedError
		syntax *words.SyntaxError
	)
	wrong := FindError(err, func(e *Error) bool { return e.Fix != nil })
	switch {
	case errors.As(err, &owner):
		text, command = "run it as the owner of the database", s.sudoCommand(owner.User)
	case errors.As(err, &fixed):
		text, command = movableHint(fixed)
	case errors.As(err, &syntax) && syntax.Fixed != "" && format.Safe(syntax.Fixed) == syntax.Fixed:
		text, command = "did you mean", syntax.Fixed
	case wrong != nil:
		command = s.correctedLine(wrong.Fix)
	case len(next) > 0:
		command = s.AsTyped(next...)
	case text == "" && errors.Is(err, local.ErrOtherFiles):
		inside := filepath.Join(cmp.Or(s.LineDB, s.Path()), "data.kv")
		text = "use a new subdirectory, such as " + inside
		at := slices.Index(s.Args, cmp.Or(s.LineDB, s.Settings.DB))
		if at >= 0 && s.Origin == FromArgs {
			text, command = "use a new subdirectory", JoinWords(slices.Concat([]string{"kvsh"}, s.Args[:at], []string{inside}, s.Args[at+1:]), false)
		}
	case text == "" && isDatabaseDiskFull(err, cmp.Or(s.LineDB, s.Path())):
		return s.fullDiskHint()
	case text == "" && errors.Is(err, engine.ErrDamaged):
		return s.DamageHint("see what is affected", "check")
	}
	if MentionsSecret(command) { // it may contain the value
		return strings.TrimPrefix(text, "did you mean")
	}
	if command == "" {
		return text
	}
	return text + ":\n      " + command
}

// hintOf returns the text of the hint for err, and the words of the command to suggest, if any.
func hintOf(err error) (text string, next []string) {
	e := FindError(err, func(e *Error) bool { return e.Hint != "" || e.Next != nil })
	if e != nil {
		return e.Hint, e.Next
	}
	var syntax *words.SyntaxError
	switch {
	case errors.As(err, &syntax) && syntax.Hint != "":
		return syntax.Hint, nil
	case errors.As(err, &syntax) && syntax.ShellOnly != "":
		return "to use it literally, quote it: '" + syntax.ShellOnly + "'", nil
	case errors.Is(err, engine.ErrReplica):
		return "to make it independent", []string{"config", "replica", "off"}
	case errors.Is(err, engine.ErrBeforeFirst):
		return "", nil // keeping more history would not help
	case errors.Is(err, engine.ErrHistoryGone):
		return "see how long history is kept", []string{"config", "history.keep"}
	case errors.Is(err, engine.ErrServerTxTooLarge):
		return "use smaller transactions, such as import --batch 100 or del --limit 1000 -y", nil
	case FindError(err, func(e *Error) bool { return e.Code != 0 }) != nil:
		return "", nil // the command's own message is sufficient
	case errors.Is(err, engine.ErrUnknownOutcome):
		return "the write may have committed; check before you retry", nil
	case errors.Is(err, engine.ErrConflict):
		return "nothing was written; run the transaction again", nil
	case errors.Is(err, engine.ErrBusy):
		return "to wait longer, use --wait 5m", nil
	case errors.Is(err, engine.ErrNewer):
		return "this database needs a newer version of kvsh; nothing was changed", nil
	case errors.Is(err, engine.ErrTxTooLarge):
		return "use import, which has no transaction size limit", nil
	case errors.Is(err, engine.ErrShared):
		return "use a directory that only you can write to, or restrict this one with chmod go-w", nil
	case errors.Is(err, fs.ErrPermission) && isOnFAT(err):
		return fmt.Sprintf("on FAT and exFAT, ownership is set at mount time: mount the disk with -o uid=%d,gid=%d", os.Geteuid(), os.Getegid()), nil
	case errors.Is(err, fs.ErrPermission):
		return "you need read permission on the whole directory, and write permission to change it", nil
	}
	return secretHint(err), nil
}

// isOnFAT reports whether an error is about a file on a FAT or exFAT disk. The file need not exist.
func isOnFAT(err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	if !ok {
		return false
	}
	path := failed.Path
	for path != filepath.Dir(path) && !vfs.VolumeOf(path).FreeKnown {
		path = filepath.Dir(path)
	}
	return vfs.VolumeOf(path).FAT
}

// correctedLine applies fix to the current command line, and quotes the result for kvsh or for sh, depending on where
// the line came from.
func (s *Session) correctedLine(fix *LineFix) string {
	line := s.Line
	if s.Origin == FromArgs {
		line = s.Args // includes the database argument
	}
	if fix.Cut > len(line) {
		return ""
	}
	line = slices.Concat(line[:len(line)-fix.Cut], fix.Tail)
	if s.Origin == FromArgs {
		return JoinWords(append([]string{"kvsh"}, line...), false)
	}
	return JoinWords(line, true)
}

// sudoCommand returns a shell command that reruns this process as user, the database's owner. It returns "" if the
// command contains characters that cannot be displayed.
func (s *Session) sudoCommand(user string) string {
	words := []string{"sudo", "-u", user, "kvsh"}
	if s.Settings.DB == "" { // sudo drops KVSH_DB, and the owner has another default
		words = append(words, "-d", s.absolutePath())
	}
	return JoinWords(append(words, s.Args...), false)
}

// DamageHint returns the hint for a damaged database. If there is a backup, it suggests repairing from the newest one.
// That loses less than any other repair or a restore, because the log supplies the writes made since the backup. text
// and next describe an alternative command, which is the only suggestion if there is no backup.
func (s *Session) DamageHint(text string, next ...string) string {
	db := s.LineDB // the command has ended, so Path no longer reflects its -d flag
	if db == "" {
		db = s.Path()
	}
	info, err := local.InfoOf(nil, db)
	var b Backup
	if err == nil { // verifying is slow, and restore does it and names another backup if this one is damaged
		b = NewestBackup(db, info.Source, nil)
	}
	if b.Path == "" {
		return text + ":\n      " + s.AsTyped(next...)
	}
	hint := fmt.Sprintf("see what a repair with the newest backup, made %s, would do:\n      %s",
		Ago(time.Now(), b.Created), s.AsTyped("repair", "--from", filepath.Dir(b.Path)))
	if next[0] != "repair" {
		hint += fmt.Sprintf("\n      or %s:\n      %s", text, s.AsTyped(next...))
	}
	return hint
}

// movableHint returns a hint and a shell command for a database whose directory cannot be renamed, because it is a
// mount point or part of a container image. After the command has run, restore can replace the database.
func movableHint(e *backup.FixedError) (text, command string) {
	path, err := filepath.Abs(e.Path)
	if err != nil {
		path = e.Path
	}
	if !e.Mount {
		moved := ShellWord(path + ".moved")
		return "stop all processes that use the database, then copy it out of the image", "mv " + ShellWord(path) + " " + moved + " && mv " + moved + " " + ShellWord(path)
	}
	const folder = "data.kv"
	var names []string
	entries, _ := os.ReadDir(path)
	for _, e := range entries {
		if manifest.IsOwn(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return "stop all processes that use the database, move it into a subdirectory, and use " + Quoted(filepath.Join(path, folder)) + " from then on",
		"(cd " + ShellWord(path) + " && mkdir " + folder + " && mv " + strings.Join(names, " ") + " " + folder + ")"
}
