package importexport

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/prefetch"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/secret"
)

// plainKeys has the keys to which a patch gives plain text, by column family. An import stops at the first secret among them,
// and its input may be a pipe, so the others can only be found if the keys were remembered.
type plainKeys map[string][]string

// maxPlainKeys limits the memory of plainKeys.
const maxPlainKeys = 100_000

// record passes the writes on, and remembers their keys.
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

// withDeleteHint adds to the refusal of a patch the commands that delete the secrets in its way.
func (plain plainKeys) withDeleteHint(ctx context.Context, s *session.Session, refusal error) error {
	var commands []notice.Command
	err := s.DB.ViewCommitted(ctx, func(tx engine.Tx) error {
		for _, family := range slices.Sorted(maps.Keys(plain)) {
			var secrets []string
			familyTx := tx.In(family)
			for _, key := range prefetch.All(familyTx, plain[family]) {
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
