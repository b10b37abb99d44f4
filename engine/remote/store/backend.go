package store

import (
	"context"
	"time"

	"kvsh/engine"
)

// A Backend is a database on a server. Packages redis and etcd implement it, and a Store builds
// transactions and history on top of it.
//
// The server holds the newest version of each key, and a log of the transactions, which are
// numbered by revision. The keys of all entries are internal keys: the name of the column family,
// NUL, and the key. An entry whose Rev is 0 means that the key does not exist.
//
// If a call fails, the error is normally an engine.ErrUnavailable or the error of the context. A
// Commit that fails has written nothing, unless the error is an engine.ErrUnknownOutcome. Other
// calls may have taken effect, in whole or in part, despite an error.
type Backend interface {
	// Head returns where the log begins and ends.
	Head(ctx context.Context) (Head, error)

	// ID returns the random number that identifies the database. The first call chooses and stores
	// it.
	ID(ctx context.Context) (uint64, error)

	// Newest returns the newest version of each key.
	Newest(ctx context.Context, keys []string) ([]engine.Entry, error)

	// Read combines Head and Newest in one round trip. The versions are at least as new as
	// Head.Newest. Head.First is read after the versions, so it shows whether a missing key may
	// have been trimmed.
	Read(ctx context.Context, keys []string, need Need) (Head, []engine.Entry, error)

	// Scan returns the newest versions of the first keys of a span, in order. Deleted keys are left out.
	Scan(ctx context.Context, s Scan) (Page, error)

	// Tombstones returns the newest versions of the deleted keys of a span. They may be out of order, and may be repeated.
	Tombstones(ctx context.Context, s Span) ([]engine.Entry, error)

	// Commit writes a transaction atomically, or reports in the Answer or the error why it did not.
	Commit(ctx context.Context, t *Transaction) (Answer, error)

	// Log returns the transactions with the revisions from through to, in order. To limit its
	// memory it may stop early, but it returns at least one transaction if the range has any. If
	// changes is false, it may leave out Record.Changes.
	Log(ctx context.Context, from, to engine.Rev, changes bool) ([]Record, error)

	// Wait blocks until there is a transaction after a revision, but for some seconds at most. So a
	// nil error does not mean that there is one.
	Wait(ctx context.Context, after engine.Rev) error

	// Trim removes the transactions before first from the log. It also removes the keys that were
	// deleted or had expired by the time expired, unless they were written after first.
	//
	// now is the client's time. If the server cannot confirm it, the client's clock may be wrong,
	// and Trim removes less or nothing, without an error. A zero now turns that check off.
	Trim(ctx context.Context, first engine.Rev, expired, now time.Time) error

	// Rewrite replaces the changes of some transactions in the log. Each replacement is a compare
	// and swap: it never overwrites changes that differ from Record.StoredChanges, because that
	// would undo the Rewrite of another client. If there are such changes, Rewrite may skip the
	// other records too, without an error. It also skips transactions that have been trimmed.
	Rewrite(ctx context.Context, records []Record) error

	// Install applies a step of a restore. It returns ErrInterleaved if the step does not follow the last change of the database.
	// If the answer is lost, the step may have been applied despite an error.
	Install(ctx context.Context, step *Step) error

	// HasForeignKey reports whether the server has a key of this name outside all databases of kvsh.
	HasForeignKey(ctx context.Context, key string) (bool, error)

	// Setting returns a setting of the database, or "" if it was never set.
	Setting(ctx context.Context, name string) (string, error)
	SetSetting(ctx context.Context, name, value string) error

	// Lock takes or renews a lock for the time d, or frees it if d is 0. If somebody else holds the
	// lock, Lock changes nothing and returns that holder. Otherwise other is "".
	Lock(ctx context.Context, name, holder string, d time.Duration) (other string, err error)

	// Replaced reports whether the server has lost a transaction that this backend has seen. The
	// backend is of no use then. A loss that was reported as ErrAgain does not count.
	Replaced() bool

	// Close closes the connections. The contexts of all calls have ended.
	Close() error
}

// These are the values of the argument changes of Backend.Log.
const (
	withChanges    = true
	withoutChanges = false
)

// LargeRequest is the size in bytes above which a request must not share its connection with reads,
// which would wait behind it.
const LargeRequest = roundTripBytes

// A Confirmer is a Backend whose reads can see a transaction before the replicas have it.
type Confirmer interface {
	// Confirm waits briefly until the replicas have a revision, and warns the user if they do not confirm it.
	Confirm(ctx context.Context, rev engine.Rev, stamp engine.Stamp)

	// SettingAndAcks returns a setting and the setting acks in one round trip, as Backend.Setting would.
	SettingAndAcks(ctx context.Context, name string) (value, acks string, err error)
}

// A CreationChecker is a Backend whose server may be unfit to keep a new database.
type CreationChecker interface {
	// CheckCreate returns an error if the database does not exist, and must not be created.
	CheckCreate(ctx context.Context) error
}

// A SettingSwapper is a Backend that can compare and swap a setting. Only such a backend records what Forget has erased.
type SettingSwapper interface {
	// SwapSetting sets a setting if it still has the value old, and otherwise does nothing.
	SwapSetting(ctx context.Context, name, old, value string) error
}

// A Head is the header of a database: the few fields that describe it as a whole, above all where
// its log begins and ends. For example, after 90 commits and a trim of the first 40, First is 41
// and Newest is 90.
type Head struct {
	// First and Newest are the oldest and the newest revision in the log. Both are 0 if there is no
	// transaction.
	First, Newest engine.Rev

	// Stamp is the timestamp of the newest transaction.
	Stamp engine.Stamp

	// Trimmed is the time up to which trims have removed ended keys: a key that had expired by then
	// may be missing from every state.
	Trimmed time.Time

	// ID identifies the database to sync. It is 0 until Backend.ID is first called.
	ID uint64
}

// A Span is the internal keys from From (inclusive) to To (exclusive).
type Span struct{ From, To string }

// A Scan says which keys to return.
type Scan struct {
	Span
	Reverse  bool
	KeysOnly bool // without the values
	Limit    int  // how many keys are wanted; a page may have more or fewer
}

// A Page is the result of a scan.
type Page struct {
	Newest  engine.Rev // the revision at which it was read
	Entries []engine.Entry
	Left    int // how many more keys the span has
}

// A Need says how many versions Backend.Read has to return.
type Need int

// NeedAll asks for the version of every key. With NeedFirst, a backend may leave out the last keys
// to limit the size of its answer, but never the first two.
const (
	NeedAll Need = iota
	NeedFirst
)

// A Transaction is a request to commit some writes. It conflicts if a commit after revision Since
// has changed a key that it has read. SinceStamp is the timestamp of that revision. If the server
// has lost the revision meanwhile, Commit returns an engine.ErrReplaced, such as ErrAgain.
type Transaction struct {
	// The Contest is the retry state that all tries of the same write share (contest.go).
	*Contest

	// ID is unique, and stays the same if the request is sent again, so that the writes are applied
	// only once.
	ID string

	Since      engine.Rev
	SinceStamp engine.Stamp
	Now        time.Time    // the client's time
	After      engine.Stamp // the stamp of the transaction must be later
	Author     string
	Message    string
	Writes     []engine.Entry // sorted by key, without Rev and Stamp

	// WasOvertaken means that an earlier try was refused without a real conflict: other commits
	// came first, but turned out to have changed nothing that the transaction has read.
	WasOvertaken bool

	reads readSet
}

// An Answer says whether a transaction was committed. If not, the server has refused it, usually
// because a later commit may have changed a key that it has read. The caller then reads the log up
// to Rev to find out.
type Answer struct {
	Committed bool
	Rev       engine.Rev // the new revision if Committed, and otherwise the newest one
	Size      int        // about how many bytes were written, with the old values, if the backend is a Gauge

	// Waited means that another client had a Turn, the exclusive right to the next commit, and that
	// Commit has waited for that turn to end.
	Waited bool

	// Again means that commits count only once enough replicas have them. So a caller that finds
	// the transaction in the log must resend the same request, for which Commit then waits for the
	// replicas. This is unrelated to ErrAgain, which restarts a transaction from its first read.
	Again bool
}

// A Record is a transaction in the log. It has its Changes instead of Writes.
type Record struct {
	engine.Commit
	ID      string
	Changes []Change

	// StoredChanges is the text from which Changes was decoded; see Backend.Rewrite.
	StoredChanges string
}

// A Change is a key before and after a transaction.
type Change struct{ Old, New engine.Entry }
