package history

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"kvsh/engine"
)

// UndoOptions say which changes Undo reverts. At most one of Last, Rev, To, Key, Again and Redo may
// be set. If neither one of them nor Author is set, Undo reverts the last revision that was written
// here, which means that it did not arrive by sync.
type UndoOptions struct {
	Last int         // revert the last revisions that were written here, skipping those that arrived by sync
	Rev  engine.Rev  // revert this revision only, unless Through is set
	To   *engine.Rev // revert all revisions after this one; 0: all revisions

	// Through extends Rev to a range that ends with this revision. Every revision in the range is
	// reverted, unless Author limits the undo to some of them. Through must be 0 or at least Rev.
	Through engine.Rev

	// Again reverts the newest revision that was written here and is neither an undo nor undone.
	// Redo reverts the last undo, unless something else was written here since.
	Again, Redo bool

	// Author reverts all revisions that this author wrote here, as far back as To or the history
	// reaches, or in the range of Rev. It cannot be combined with the other ways to choose
	// revisions. What someone else has written to a key since stays, whatever Force says, unless it
	// was undone. So do the author's own writes after the range. UndoResult.Kept names each key in
	// which a write of the author may therefore remain.
	Author string

	// Merge treats the fields of an object like keys: if the object was written again later, the
	// fields that the later writes did not change are still reverted. It needs Format, and Author
	// or Rev. With Author, it never makes an object expire earlier.
	//
	// Without Author, it works like KeepChanged, whatever Force says, except that it merges the
	// objects that KeepChanged would leave, or would delete as expired. These objects keep their
	// longer TTL.
	Merge bool

	// Format says how to read the fields of a value. Author uses it even without Merge, to find out
	// which fields an earlier merge has reverted. If it is nil, a key that was merged is kept
	// whole.
	Format Format

	// Note has no effect. Every undo records in its own transaction that it is an undo, so that
	// later undos do not take it for an ordinary write.
	Note bool

	// Key reverts the last change of this key in Family. The other options revert the changes in
	// all families, unless Selects is set.
	Family, Key string

	// Selects, if not nil, limits the undo to the keys of Family for which it returns true.
	Selects func(key string) bool

	// StaysInFamily makes Undo write nothing, and return an *OtherFamilyError, if it would write a
	// key outside Family.
	StaysInFamily bool

	// Force also reverts keys that later revisions have changed. A key has not changed if an undo
	// has put it back as the reverted revisions left it.
	Force bool

	// KeepChanged leaves the keys that later revisions have changed, lists them in UndoResult.Kept,
	// and reverts the rest. Force overrides it.
	KeepChanged bool

	// DryRun only finds out what Undo would write.
	DryRun bool

	// Each, if not nil, is called for each key that Undo would write, in order, before anything is
	// written. If the undo is large, or others commit meanwhile, Undo may start again, and call
	// Each again for all keys. Old is the present entry, and New is the entry that replaces it.
	// Each must not call the store.
	Each func(family string, d Difference)
}

// check returns an error if Merge or Through lacks an option that it depends on.
func (o *UndoOptions) check() error {
	hasRange := o.Rev != 0 && o.To == nil
	canMerge := o.Format != nil && (o.Author != "" || hasRange)
	if o.Merge && !canMerge {
		return errors.New("undo: Merge needs Format, and Author or Rev")
	}
	if o.Through != 0 && (o.Rev == 0 || o.Through < o.Rev) {
		return errors.New("undo: Through needs a Rev that is not after it")
	}
	return nil
}

// An UndoResult says what Undo did, or would do. If the transaction of an Undo fails, the result
// has what Undo had found until then.
type UndoResult struct {
	// Rev is the revision of the commit. If nothing was written, it is the revision that was read.
	// It is 0 for DryRun.
	Rev engine.Rev

	// Undo reverted the revisions in the range (After, UpTo]. For Last and Author, only those in
	// Revs count.
	After engine.Rev
	UpTo  engine.Rev

	// Keys is the number of keys written. If it is 0, there was no commit.
	Keys int64

	// Revs has the revisions that Last, Again, Redo or Author chose, newest first.
	Revs []engine.Rev

	// Reverted has the revisions of Author whose writes this Undo has reverted in some key, newest
	// first.
	Reverted []engine.Rev

	// SkippedSync is the newest revision that Last or Again passed over because it arrived by sync,
	// or 0 if there is none. A revision that has changed only the reserved families does not count.
	SkippedSync engine.Rev

	// Kept has the keys that Author, Merge or KeepChanged leaves because of a later write, each
	// with the newest such write.
	Kept []ChangedKey

	// Erased has the keys that were left alone because the command forget has erased their earlier
	// values. Their Rev is 0.
	Erased []ChangedKey

	// KeptFields has, for keys of Kept that were merged, the paths of the fields in which a change
	// to revert may remain. The empty path is the whole value.
	KeptFields map[ChangedKey][][]string

	// KeptTTL maps a key of Kept to its expiry, if a write to revert has set that expiry and it
	// stays. The zero time means that the write removed the expiry. A key in which Merge has only
	// kept a longer TTL is in Kept with Rev 0.
	KeptTTL map[ChangedKey]time.Time

	// Deleted has the keys that would be in Kept, but that this Undo deletes: the version to which
	// it returns has expired, or is a deletion.
	Deleted []ChangedKey

	// Repeated has the keys in which a merge reverts a value that someone else has since written
	// again unchanged, each with that write.
	Repeated []ChangedKey

	// MergeMayHelp means that Merge is not set, and might revert more.
	MergeMayHelp bool
}

// A ChangedError lists keys that cannot be reverted because later revisions have changed
// them.
type ChangedError struct {
	Keys  []ChangedKey // the first of these keys, in order
	Total int64        // number of all these keys
}

// A ChangedKey is a key that was changed after the revision to undo.
type ChangedKey struct {
	Family, Key string
	Rev         engine.Rev // the later write, which is normally the key's newest version
}

// maxChanged is how many keys a ChangedError lists.
const maxChanged = 100

// Error names up to three keys, and counts the rest.
func (e *ChangedError) Error() string {
	var names []string
	for _, k := range e.Keys[:min(len(e.Keys), 3)] {
		name := fmt.Sprintf("%q", k.Key)
		if k.Family != "" {
			name += " of " + k.Family
		}
		names = append(names, fmt.Sprintf("%s (by revision %d)", name, k.Rev))
	}
	if more := e.Total - int64(len(names)); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return strings.Join(names, ", ") + ": " + engine.ErrChanged.Error()
}

// Is makes every ChangedError an engine.ErrChanged.
func (e *ChangedError) Is(target error) bool { return target == engine.ErrChanged }

// An OtherFamilyError names the first key that an undo with StaysInFamily would have to write
// outside its column family.
type OtherFamilyError struct{ Family, Key string }

func (e *OtherFamilyError) Error() string {
	return fmt.Sprintf("key %q is in another column family, %q", e.Key, e.Family)
}
