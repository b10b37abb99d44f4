package importexport

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/remote/prefetch"
	"kvsh/format/secret"
)

// A patch is a file of kvsh commands, such as the output of diff --patch. Importing one fails if it
// would replace a secret (an encrypted value) with plain text. The error names only the first such
// key. This file finds the others, so that the hint can show how to delete them all at once.

// plainKeys holds the keys that a patch sets to plain text, by column family. The input may be a
// pipe that cannot be read again, so the keys are remembered as they pass.
type plainKeys map[string][]string

// maxPlainKeys limits the memory of plainKeys. Any further keys are missing from the hint.
const maxPlainKeys = 100_000

// record yields the writes unchanged, and remembers the keys that they set to plain text.
func (plain plainKeys) record(writes iter.Seq2[engine.Write, error]) iter.Seq2[engine.Write, error] {
	return func(yield func(engine.Write, error) bool) {
		count := 0
		for w, err := range writes {
			isPlain := err == nil && !w.Delete && !secret.Is(w.Value)
			if isPlain && count < maxPlainKeys {
				count++
				plain[w.Family] = append(plain[w.Family], strings.Clone(w.Key))
			}
			if !yield(w, err) {
				return
			}
		}
	}
}

// withDeleteHint adds a hint to refusal, the error of importing a patch. The hint has one del
// command for each column family, which lists the remembered keys that hold secrets. If there are
// none, or the database cannot be read, withDeleteHint returns refusal as it is.
func (plain plainKeys) withDeleteHint(ctx context.Context, s *session.Session, refusal error) error {
	var commands []notice.Command
	err := s.DB.ViewCommitted(ctx, func(tx engine.Tx) error {
		for _, family := range slices.Sorted(maps.Keys(plain)) {
			var secrets []string
			familyTx := tx.In(family)
			for _, key := range prefetch.All(familyTx, plain[family]) {
				// A key that is missing or unreadable is left out of the hint.
				e, _ := familyTx.Get(key)
				if secret.Is(e.Value) {
					secrets = append(secrets, key)
				}
			}
			if len(secrets) == 0 {
				continue
			}

			del := []string{"del", "--exact"}
			if family != "" {
				del = append(del, "--cf", family)
			}
			slices.Sort(secrets)
			commands = append(commands, notice.Run(slices.Concat(del, []string{"--"}, slices.Compact(secrets))...))
		}
		return nil
	})

	if err != nil || len(commands) == 0 {
		return refusal
	}
	return &exit.Error{Err: refusal, Hint: notice.Note("to store the plain text, delete the secrets, and then import the patch again", commands...)}
}
