package dbconn

import (
	"errors"
	"fmt"
	"os"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/importer/datafile"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/ospath"
	"kvsh/engine/setting"
	"kvsh/engine/syncer"
	"kvsh/format"
)

// A Store is a database: in a directory, in memory, or on a server.
type Store interface {
	syncer.Store
	setting.Store
	engine.Loader
	Reader

	// Replaced reports whether the store has to be opened again, as after a restore.
	Replaced() bool
}

// An OpenKey specifies which store to open and how. A Conn reuses its store while the key stays the same.
type OpenKey struct {
	Path       string
	ReadOnly   bool
	Wait       time.Duration    // how long a write waits for another writer
	Background bool             // flush the log to tables in the background; see local.Options
	Author     string           // recorded in each commit
	Table      datafile.Options // how to read a data file, such as a CSV file, as a database
	Archive    Archive          // applies if this is the first write to a directory

	// CreatesOnNetwork lets a write create a directory on a network file system. It is for commands
	// that the user has asked to create a database.
	CreatesOnNetwork bool

	// ReadsCutOffReplica turns off remote.ErrCutOff, so the store may return old data.
	ReadsCutOffReplica bool
}

// An Access says whether a command reads or writes.
type Access bool

const (
	ToRead  Access = false // the database must exist
	ToWrite Access = true  // the database is created if necessary
)

// OpenStore opens the store that key specifies. If the database does not exist, ToRead returns
// engine.ErrNoDatabase, whereas ToWrite succeeds and the first commit creates the database.
// OpenStore does not connect to a server, so there the error comes from the first read.
func OpenStore(key OpenKey, want Access, notify func(engine.Notice)) (Store, error) {
	if dbpath.IsMemory(key.Path) {
		return local.Memory(local.Options{Author: key.Author}), nil
	}
	if err := dbpath.CheckScheme(key.Path); err != nil {
		return nil, err
	}
	if dbpath.IsURL(key.Path) {
		return openURL(key, want, notify)
	}

	o := local.Options{
		MustExist: want == ToRead, ReadOnly: key.ReadOnly, Wait: key.Wait, OnNotice: notify, Author: key.Author,
		Background: key.Background, CreatesOnNetwork: key.CreatesOnNetwork,
	}
	key.Archive.applyTo(&o)
	db, err := local.Open(key.Path, o)
	if want == ToRead && errors.Is(err, engine.ErrNoDatabase) {
		return nil, dbpath.NoDatabase(key.Path)
	}
	if err != nil {
		return nil, err // avoid a nil *local.DB inside a non-nil interface
	}
	return db, nil
}

// OpenURL opens a database on a server. It is nil in kvsh, because linking the network code would
// slow down every start. Only the companion program kvsh-remote sets it. If missing is not nil, it
// is the error returned for reading a database that does not exist.
var OpenURL func(key OpenKey, missing error, notify func(engine.Notice)) (engine.Store, error)

// remoteProgram is the program that sets OpenURL.
const remoteProgram = "kvsh-remote"

// openURL calls OpenURL. In a program that lacks it, openURL returns an error that tells the user
// how to reach the server.
func openURL(key OpenKey, want Access, notify func(engine.Notice)) (Store, error) {
	if OpenURL != nil {
		var missing error
		if want == ToRead {
			missing = dbpath.NoDatabase(key.Path)
		}
		store, err := OpenURL(key, missing, notify)
		if err != nil {
			return nil, err
		}
		return store.(Store), nil
	}

	if FindRemote() != "" {
		hint := "kvsh " + format.Safe(quote.ForSh(key.Path))
		if quote.HasPassword(key.Path) {
			hint = "put its URL in KVSH_DB"
		}
		return nil, exit.Usagef("a database on a server must be named when kvsh starts").WithHint(hint)
	}
	return nil, &exit.Error{
		Code: exit.IO,
		Msg:  fmt.Sprintf("%s: the program %s is missing", key.Path, remoteProgram),
		Hint: notice.Hint("it comes with kvsh; put it in the same directory or on the PATH"),
	}
}

// FindRemote returns the path of kvsh-remote, or "". It looks beside this program first, and then on the PATH.
func FindRemote() string {
	if own, err := os.Executable(); err == nil {
		path := ospath.Join(ospath.Dir(own), remoteProgram)
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	path, err := ospath.LookPath(remoteProgram)
	if err != nil {
		return "" // With exec.ErrDot, path depends on the working directory, and must not be run.
	}
	return path
}
