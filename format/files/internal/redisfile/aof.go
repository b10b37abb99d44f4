package redisfile

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"kvsh/engine/ospath"
)

// OpenParts opens the multi-part append-only file in dir (Redis's appendonlydir) as a single stream.
func OpenParts(dir string) (io.ReadCloser, error) {
	paths, err := PartPaths(dir)
	if err != nil {
		return nil, err
	}

	all := &multiFile{}
	var readers []io.Reader
	for _, path := range paths {
		file, err := os.Open(path)
		if err != nil {
			all.Close()
			return nil, err
		}
		all.files, readers = append(all.files, file), append(readers, file)
	}

	all.Reader = io.MultiReader(readers...)
	return all, nil
}

// PartPaths returns the parts of the append-only file in dir: the base file followed by the
// incremental files, in manifest order. Each line of the manifest names a file and its type: b for
// the base, i for an increment, and h for a history file that is no longer needed.
//
//	file appendonly.aof.2.base.rdb seq 2 type b
//	file appendonly.aof.5.incr.aof seq 5 type i
func PartPaths(dir string) (paths []string, err error) {
	manifest, err := os.ReadFile(redisManifest(dir))
	if err != nil {
		return nil, err
	}

	for line := range bytes.Lines(manifest) {
		// A file name may be quoted and contain spaces, so it ends at the last " seq ".
		entry, isFile := bytes.CutPrefix(line, []byte("file "))
		name, attributes, hasSeq := bytes.CutLast(entry, []byte(" seq "))
		if !isFile || !hasSeq || bytes.Contains(attributes, []byte(" type h")) {
			continue
		}
		paths = append(paths, ospath.Join(dir, filepath.Base(strings.Trim(string(name), `"`))))
	}
	return paths, nil
}

// A multiFile reads several files as one stream, and closes them all.
type multiFile struct {
	io.Reader
	files []*os.File
}

func (m *multiFile) Close() (err error) {
	for _, file := range m.files {
		err = errors.Join(err, file.Close())
	}
	return err
}

// IsPart reports whether name is one part of a multi-part append-only file, which would give wrong data if it were
// imported alone. An incremental file is always such a part. A base file is one if its manifest is in the same
// directory.
func IsPart(name string) bool {
	base := filepath.Base(name)
	return strings.Contains(base, ".incr.aof") || (strings.Contains(base, ".base.") && HasParts(ospath.Dir(name)))
}

// HasParts reports whether dir has the manifest of a multi-part append-only file.
func HasParts(dir string) bool { return redisManifest(dir) != "" }

// redisManifest returns the path of the manifest in dir, or "" if there is none or dir is
// unreadable.
func redisManifest(dir string) string {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), ".aof.manifest") {
			return ospath.Join(dir, entry.Name())
		}
	}
	return ""
}
