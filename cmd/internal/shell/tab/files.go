package tab

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/shell"
	"kvsh/engine/ospath"
	"kvsh/format/words"
	"kvsh/repl"
)

// completePath is completeFiles for a word that may begin with ~/ at the prompt. The candidates
// have the home directory in place of ~, because a name may need quotes, and ~ is not expanded in
// quotes.
func completePath(s *session.Session, word string, suffixes ...string) lookup {
	if s.Origin != session.FromShell || !session.StartsAtHome(word) {
		return completeFiles(word, suffixes...)
	}

	path := shell.WithHome(s, word)
	find := completeFiles(path, suffixes...)
	return func(ctx context.Context) repl.Completion {
		found := find(ctx)
		all := found.Candidates
		if len(all) < 2 {
			return found
		}

		// The editor inserts a common prefix only if it continues the typed word, and these
		// candidates do not begin with ~. So offer their common prefix as the only candidate.
		common := words.Shared([]string{all[0].Text, cmp.Or(found.Greatest, all[len(all)-1].Text)})
		if len(common) > len(path) {
			return repl.Completion{Candidates: []repl.Candidate{{Text: common, Partial: true}}}
		}
		return found
	}
}

// completeFiles completes a path, one directory at a time. It offers directories, and the files
// that have one of the suffixes. The suffix "" matches all files.
func completeFiles(word string, suffixes ...string) lookup {
	typedDir, base := filepath.Split(word)
	dir := cmp.Or(typedDir, ".")
	return func(context.Context) (found repl.Completion) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return found
		}

		for _, e := range entries {
			isHidden := base == "" && strings.HasPrefix(e.Name(), ".")
			if isHidden || !strings.HasPrefix(e.Name(), base) {
				continue
			}

			c := repl.Candidate{Text: typedDir + e.Name()}
			if leadsToDir(dir, e) {
				c.Text += "/"
				c.Partial = true
			} else if !hasAnySuffix(e.Name(), suffixes) {
				continue
			}

			if len(found.Candidates) < completionLimit {
				found.Candidates = append(found.Candidates, c)
			} else {
				// The entries are sorted, so the last one that is left out is the greatest.
				found.Greatest = c.Text
			}
		}
		return found
	}
}

// leadsToDir reports whether an entry of dir is a directory, or a symbolic link to one.
func leadsToDir(dir string, e os.DirEntry) bool {
	if e.Type()&os.ModeSymlink == 0 {
		return e.IsDir()
	}
	info, err := os.Stat(ospath.Join(dir, e.Name()))
	return err == nil && info.IsDir()
}

func hasAnySuffix(name string, suffixes []string) bool {
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}
