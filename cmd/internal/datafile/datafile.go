// Package datafile converts a CSV file, a Redis dump or another file that import reads into a temporary snapshot, so that it
// can be opened as a read-only database.
package datafile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/engine"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
	"kvsh/format"
	"kvsh/format/files"
)

// FirstRow is the key of the first row of a table.
const FirstRow = "000000001"

// HasName reports whether path has the extension of a data format. Scripts of kvsh are not data, and neither is a name such as
// .dump, which is a dot command.
func HasName(path string) bool {
	f := files.FormatOfName(path)
	return f == files.Env || f != files.Unknown && f != files.Kvsh && path != filepath.Ext(path)
}

// Is reports whether path is a regular file with the name of a data file.
func Is(path string) bool {
	if !HasName(path) {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// IsMissing reports whether path has the name of a data file, but does not exist.
func IsMissing(path string) bool {
	if !HasName(path) {
		return false
	}
	_, err := os.Stat(path)
	return errors.Is(err, os.ErrNotExist)
}

// Options say how the records of a table get their keys. By default, the key is the row number.
type Options struct {
	Key      string // the field that is the key, as in import --key
	NeedsKey bool   // row numbers will not do
}

// A Snapshot holds the records of a data file as revision 1. It has no name in the file system, so it cannot be left behind.
type Snapshot struct {
	*vfs.Unlinked
	Warnings []string // about data that was guessed at or left out
}

// Convert reads the file at path. The caller must close the snapshot.
func Convert(ctx context.Context, path string, o Options) (*Snapshot, error) {
	read := files.ImportOptions{Name: path, Key: o.Key}
	snapshot, err := convert(ctx, read)
	if o.Key == "" && suggestsNumbers(err) {
		if o.NeedsKey {
			return nil, needsKey(err)
		}
		read.Number = true
		snapshot, err = convert(ctx, read)
	}
	if bad, ok := errors.AsType[*files.InputError](err); ok && bad.Err == nil {
		return nil, &exit.Error{Err: err, Hint: notice.Note("to read it with other flags, import it", suggestedImport(read, bad))}
	}
	return snapshot, err
}

// suggestsNumbers reports whether err is about a table or a list of records that has no key field.
func suggestsNumbers(err error) bool {
	bad, ok := errors.AsType[*files.InputError](err)
	return ok && slices.ContainsFunc(bad.Suggestions, func(s files.Suggestion) bool { return slices.Contains(s.Flags, "--number") })
}

func needsKey(err error) error {
	bad, _ := errors.AsType[*files.InputError](err)
	hint := "name the column that identifies a row with --key FIELD"
	for _, s := range bad.Suggestions {
		if i := slices.Index(s.Flags, "--key"); i >= 0 {
			hint += ", such as --key " + quote.ForSh(s.Flags[i+1])
			break
		}
	}
	return exit.Usagef("%s is a table, and comparing tables needs --key", bad.Name).WithHint(hint)
}

// suggestedImport is ImportCommand with the flags that the reader suggests.
func suggestedImport(o files.ImportOptions, bad *files.InputError) notice.Command {
	var flags []string
	if len(bad.Suggestions) > 0 {
		flags = bad.Suggestions[0].Flags
	}
	switch {
	case slices.Contains(flags, "--key"), slices.Contains(flags, "--number"):
	case o.Number:
		flags = slices.Concat([]string{"--number"}, flags)
	case o.Key != "":
		flags = slices.Concat([]string{"--key", o.Key}, flags)
	}
	return ImportCommand(o.Name, flags...)
}

// ImportCommand returns the shell command that imports a file into a database named after it.
func ImportCommand(path string, flags ...string) notice.Command {
	stem, _, _ := strings.Cut(strings.TrimLeft(filepath.Base(path), ".-"), ".")
	return notice.Sh(slices.Concat([]string{"kvsh", stem + ".kv", "import"}, flags, []string{path})...)
}

// sortMemory is how many bytes of records are sorted in memory. The rest goes to temporary files without names.
const sortMemory = 128 << 20

func convert(ctx context.Context, o files.ImportOptions) (_ *Snapshot, err error) {
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))
	in, err := os.Open(o.Name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	records, err := files.NewImporter(in, o)
	if err != nil {
		return nil, err
	}
	sorter := table.NewSorter(vfs.OS, os.TempDir(), sortMemory)
	sorter.Nameless = true
	defer sorter.Close()
	count := int64(0)
	var key []byte
	for r, err := range records.Records() {
		if err == nil && count%table.CheckEvery == 0 {
			err = ctx.Err()
		}
		if err != nil {
			return nil, err
		}
		count++
		expires := int64(0)
		if !r.Expires.IsZero() {
			expires = max(r.Expires.UnixMilli(), 1)
		}
		key = table.AppendKey(key[:0], r.Family, string(r.Key))
		if err := sorter.Add(key, r.Value, expires, r.Delete); err != nil {
			return nil, err
		}
	}

	var written tally
	file, err := vfs.WriteUnlinked(os.TempDir(), filepath.Base(o.Name), func(out io.Writer) error { return written.write(ctx, out, sorter) })
	if err != nil {
		return nil, err
	}
	snapshot := &Snapshot{Unlinked: file}
	if line, isDoubtful := records.Reading(); isDoubtful {
		snapshot.Warnings = []string{line}
	}
	snapshot.Warnings = append(snapshot.Warnings, records.Warnings...)
	if repeated := count - written.keys; repeated > 0 && !records.IsHistory() {
		snapshot.Warnings = append(snapshot.Warnings, format.Plural(repeated, "record")+" replaced by later ones with the same key")
	}
	if written.expired > 0 {
		snapshot.Warnings = append(snapshot.Warnings, fmt.Sprintf("%s left out as expired", format.Plural(written.expired, "record")))
	}
	return snapshot, nil
}

// A tally counts the different keys of a file.
type tally struct{ keys, expired int64 }

// write writes the sorted records to out in the format of a snapshot.
func (t *tally) write(ctx context.Context, out io.Writer, sorter *table.Sorter) error {
	sorted, err := sorter.Finish()
	if err != nil {
		return err
	}
	now := time.Now()
	stamp := engine.Stamp(0).Next(now)
	w := table.NewWriterOn(vfs.OS, "", streamFile{Writer: out}, table.Options{
		ID: rand.Uint64(), Kind: table.KindSnapshot, Created: now.UnixMilli(), SnapshotRev: 1, SnapshotStamp: stamp,
	})
	defer w.Abort()
	var version table.Version
	err = table.Each(ctx, sorted, func(v *table.Version) error {
		t.keys++
		if !v.Deleted && v.Expired(now.UnixMilli()) {
			t.expired++
		}
		if !v.Live(now.UnixMilli()) {
			return nil
		}
		version = *v
		version.Rev, version.Stamp = 1, stamp
		return w.Add(&version)
	})
	if err != nil {
		return err
	}
	_, err = w.Complete()
	return err
}

// A streamFile is a File that can only be written from beginning to end.
type streamFile struct {
	vfs.File // nil: all other methods panic
	io.Writer
}

func (f streamFile) Write(p []byte) (int, error) { return f.Writer.Write(p) }

func (f streamFile) Close() error { return nil }
