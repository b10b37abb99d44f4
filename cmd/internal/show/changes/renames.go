package changes

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/format/secret"
)

// The log does not record renames. As in Git, they are inferred from the content: one commit
// deletes a key, and gives its value to another.
//
//	rev 1  set draft s3cret
//	rev 2  del draft, set token s3cret    (mv draft token)
//
// forget uses that to erase the value of token under its old name too, and undo to notice that it
// has reverted half of a rename.

// A RenameSearch finds renames within one column family. Past is a transaction of Store.
type RenameSearch struct {
	Store  dbconn.Reader
	Past   history.Tx
	Family string
}

// A Version identifies the value that one commit has written to a key.
type Version struct {
	Key string
	Rev engine.Rev
	Sum secret.Sum
}

// Moved returns the versions under other names from which renames have made the given ones. It
// follows a value back through any number of renames. Writes of the same value that directly
// precede a moved version, as expire makes them, count as moved too.
func (r *RenameSearch) Moved(ctx context.Context, versions []Version) (moved []Version, _ error) {
	earliest, err := r.Past.Earliest()
	if err != nil {
		return nil, err
	}

	// Each round goes back by one rename.
	isKnown := make(map[Version]bool)
	for len(versions) > 0 {
		sources, err := r.sourcesOf(ctx, versions, earliest)
		if err != nil {
			return nil, err
		}
		versions = nil
		for _, source := range sources {
			repeats, err := r.withRepeats(source, earliest)
			if err != nil {
				return nil, err
			}
			for _, v := range repeats {
				if !isKnown[v] {
					isKnown[v] = true
					versions = append(versions, v)
				}
			}
		}
		moved = append(moved, versions...)
	}
	return moved, nil
}

// withRepeats returns v, and the versions with the same value that directly precede it.
func (r *RenameSearch) withRepeats(v Version, earliest engine.Rev) ([]Version, error) {
	all := []Version{v}
	for v.Rev > earliest {
		previous, err := r.Past.VersionAt(r.Family, v.Key, v.Rev-1)
		if err != nil || previous.Deleted || secret.SumOf(previous.Value) != v.Sum {
			return all, err
		}
		v.Rev = previous.Rev
		all = append(all, v)
	}
	return all, nil
}

// sourcesOf returns the versions that were renamed directly to the targets. It reads the log once.
func (r *RenameSearch) sourcesOf(ctx context.Context, targets []Version, earliest engine.Rev) (sources []Version, _ error) {
	// The state before a commit must still be kept, because it has the value of the deleted key.
	written := make(map[engine.Rev][]Version)
	for _, target := range targets {
		if earliest < target.Rev && target.Rev <= r.Past.Rev() {
			written[target.Rev] = append(written[target.Rev], target)
		}
	}
	revs := slices.Sorted(maps.Keys(written))
	if len(revs) == 0 {
		return nil, nil
	}

	for commit, err := range r.Store.Watch(ctx, revs[0]-1) {
		if err != nil {
			return nil, err
		}
		found, err := r.sourcesIn(commit, written[commit.Rev])
		sources = append(sources, found...)
		if err != nil || commit.Rev >= revs[len(revs)-1] {
			return sources, err
		}
	}
	return sources, ctx.Err()
}

// sourcesIn returns the versions that one commit has renamed to the targets. mv --prefix may move
// many keys with the same value, so each target gets the source whose name is most like its own.
func (r *RenameSearch) sourcesIn(commit engine.Commit, targets []Version) ([]Version, error) {
	if len(targets) == 0 {
		return nil, nil
	}
	targetsBySum := make(map[secret.Sum][]string)
	for _, target := range targets {
		targetsBySum[target.Sum] = append(targetsBySum[target.Sum], target.Key)
	}

	best := make(map[string]Version) // the likeliest source so far, by target
	for w, err := range commit.Writes {
		if err != nil {
			return nil, err
		}
		if !w.Delete || w.Family != r.Family {
			continue
		}
		old, err := r.Past.VersionAt(r.Family, w.Key, commit.Rev-1)
		if err != nil {
			return nil, err
		}
		if old.Deleted {
			continue
		}

		sum := secret.SumOf(old.Value)
		for _, target := range targetsBySum[sum] {
			bestSoFar, hasBest := best[target]
			if !hasBest || compareLikeness(w.Key, bestSoFar.Key, target) <= 0 {
				best[target] = Version{strings.Clone(w.Key), old.Rev, sum}
			}
		}
	}
	return slices.SortedFunc(maps.Values(best), func(a, b Version) int { return cmp.Compare(a.Key, b.Key) }), nil
}

// maxCandidates is how many deleted keys LikelySource reads. Each costs a round trip on a server.
const maxCandidates = 8

// LikelySource returns the key that a commit has renamed to target, or "" if it finds none. Unlike
// Moved, it reads at most maxCandidates deleted keys, so it may miss a rename in a large commit.
func (r *RenameSearch) LikelySource(commit engine.Commit, target string) (string, error) {
	candidates, err := r.candidatesIn(commit, target)
	if err != nil || len(candidates) == 0 {
		return "", err
	}

	moved, err := r.Past.VersionAt(r.Family, target, commit.Rev)
	if err != nil {
		return "", err
	}
	for _, key := range candidates {
		old, err := r.Past.VersionAt(r.Family, key, commit.Rev-1)
		if err != nil {
			return "", err
		}
		if !old.Deleted && bytes.Equal(old.Value, moved.Value) {
			return key, nil
		}
	}
	return "", nil
}

// candidatesIn returns the deleted keys of a commit whose names are most like target, best first.
// There are none if the commit has deleted target itself.
func (r *RenameSearch) candidatesIn(commit engine.Commit, target string) (best []string, _ error) {
	byLikeness := func(a, b string) int { return compareLikeness(a, b, target) }
	for w, err := range commit.Writes {
		if err != nil {
			return nil, err
		}
		if !w.Delete || w.Family != r.Family {
			continue
		}
		if w.Key == target {
			return nil, nil
		}
		at, _ := slices.BinarySearchFunc(best, w.Key, byLikeness)
		best = slices.Insert(best, at, w.Key)
		best = best[:min(len(best), maxCandidates)]
	}
	return best, nil
}

// compareLikeness orders two names by how likely each is to be the old name of target, the likelier
// one first. The longer common suffix wins, and then the shorter name. After mv --prefix a b, the
// key b7 comes from a7 rather than from a17.
func compareLikeness(a, b, target string) int {
	return cmp.Or(commonSuffixLength(b, target)-commonSuffixLength(a, target), len(a)-len(b))
}

func commonSuffixLength(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}
