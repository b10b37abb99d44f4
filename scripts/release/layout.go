package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"time"
)

const (
	docDir = "/usr/share/doc/kvsh/"
	manDir = "/usr/share/man/"
)

// lintianOverrides tells Debian's checker that the programs are static on purpose.
const lintianOverrides = `# Without cgo, each command starts a millisecond sooner.
kvsh: statically-linked-binary [usr/bin/kvsh]
kvsh: statically-linked-binary [usr/bin/kvsh-remote]
`

// apacheLicense matches the text of the Apache license. Debian wants a reference to its own copy instead.
var apacheLicense = regexp.MustCompile(`(?s)Apache License\s+Version 2\.0, January 2004.*?(\n---- |$)`)

// packageFiles returns the contents of a .deb or an .rpm by their absolute paths: the staged
// files, arranged as the distributions' policies demand.
func (r *release) packageFiles(stage, format string) (map[string][]byte, error) {
	files := map[string][]byte{}
	staged := os.DirFS(stage)
	err := fs.WalkDir(staged, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(staged, name)
		name = "/usr/" + name
		if strings.HasPrefix(name, manDir) {
			name, data = name+".gz", compress(data)
		}
		files[name] = data
		return err
	})
	if err != nil {
		return nil, err
	}
	delete(files, docDir+"FILES") // install.sh must not remove what a package has installed
	files[manDir+"man1/kvsh-remote.1.gz"] = compress([]byte(".so man1/kvsh.1\n"))
	crontab := docDir + "examples/crontab"
	files[crontab] = bytes.ReplaceAll(files[crontab], []byte("/usr/local/share/"), []byte("/usr/share/"))
	if format != "deb" {
		return files, nil
	}
	take := func(name string) []byte {
		data := files[name]
		delete(files, name)
		return data
	}
	files["/usr/share/zsh/vendor-completions/_kvsh"] = take("/usr/share/zsh/site-functions/_kvsh")
	files[docDir+"copyright"] = apacheLicense.ReplaceAll(take(docDir+"LICENSE"), []byte("Apache License 2.0: see /usr/share/common-licenses/Apache-2.0\n$1"))
	files[docDir+"changelog.gz"] = compress(fmt.Appendf(nil, "kvsh (%s) unstable; urgency=medium\n\n  * %s\n\n -- %s  %s\n",
		packageVersion(r.version), changeNote, maintainer, r.time.Format(time.RFC1123Z)))
	files["/usr/share/lintian/overrides/kvsh"] = []byte(lintianOverrides)
	return files, nil
}

// compress returns data as gzip -9n would write it. Writing to memory cannot fail.
func compress(data []byte) []byte {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestCompression)
	_, _ = z.Write(data)
	_ = z.Close()
	return b.Bytes()
}
