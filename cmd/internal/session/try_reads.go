package session

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
)

// The command try must not apply changes that its program has computed from a key which has changed
// since. So each kvsh that works on the copy records the keys that its commands name, in a file
// beside the copy. A line holds a column family and a key, quoted as in Go:
//
//	"" "web1"
//	"drafts" "post:7"
//
// The keys that a pattern or a scan finds are not recorded. Otherwise a job that lists a busy
// database would never be applied.

// readsSuffix turns the path of a copy into the path of that file.
const readsSuffix = ".reads"

// RecordReads records that the running command depends on keys of the current column family. It
// does nothing unless the database is a copy that try has made.
func (s *Session) RecordReads(keys ...string) error {
	if s.TriedCopy() == "" {
		return nil
	}
	var reads []dbconn.QueuedKey
	for _, key := range keys {
		if engine.CheckKey(key) == nil {
			reads = append(reads, dbconn.QueuedKey{Family: s.Settings.Family, Key: key})
		}
	}
	return s.appendReads(reads)
}

// appendReads adds to the file of the session's database, which must be a copy.
func (s *Session) appendReads(reads []dbconn.QueuedKey) error {
	if len(reads) == 0 {
		return nil
	}
	var lines []byte
	for _, k := range reads {
		lines = fmt.Appendf(lines, "%q %q\n", k.Family, k.Key)
	}

	// One write in append mode keeps the lines of concurrent processes apart.
	f, err := os.OpenFile(s.absolutePath()+readsSuffix, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(lines)
	return errors.Join(err, f.Close())
}

// CollectReads returns the keys that were recorded for the copy at copyPath, each once. If the
// session itself runs under try, they count as its reads too.
func (s *Session) CollectReads(copyPath string) (reads []dbconn.QueuedKey, err error) {
	text, err := os.ReadFile(copyPath + readsSuffix)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	seen := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if seen[line] {
			continue
		}
		seen[line] = true
		var k dbconn.QueuedKey
		if _, err := fmt.Sscanf(line, "%q %q", &k.Family, &k.Key); err != nil {
			return nil, fmt.Errorf("read %s: %w", copyPath+readsSuffix, err)
		}
		reads = append(reads, k)
	}

	if s.TriedCopy() == "" {
		return reads, nil
	}
	return reads, s.appendReads(reads)
}
