// Package lawtest checks that the features of kvsh work together. It drives the program through random sessions of all writing
// commands, on two databases that sync with each other. After each step it checks laws that a user assumes without reading the
// manual, such as "undo restores the earlier state" and "a dry run predicts the real one".
//
// To cover a new command, add it to generators. To state a new law, add it to laws. Only tests import this package.
//
// Other programs should not use this package.
package lawtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/scripts/search"
)

// A Program runs kvsh in this process, as cmd.Run does. The programs that it starts must find kvsh in PATH.
type Program func(ctx context.Context, args []string, streams terminal.Streams) int

// Options say what Check runs.
type Options struct {
	Program  Program
	Sessions int    // the number of sessions with fixed seeds; see search.Rounds
	Server   string // if it is not empty, each session also runs on this server, and must give the same data there
}

const stepsPerSession = 24

// Check runs random sessions. It reports the first violation of a law, shrunk to the steps that cause it.
func Check(t *testing.T, o Options) {
	checkGenerators(t, cmdline.Registered())
	if !hasRedisCLI() {
		t.Run("writes through serve", func(t *testing.T) { t.Skip("redis-cli is not installed") })
	}
	search.Rounds(t, o.Sessions, func(t *testing.T, r *rand.Rand) {
		steps := newGenerator(r, o.Server != "").session(stepsPerSession)
		play := func(steps []step) error { return playSession(t, o, steps) }
		if err := play(steps); err != nil {
			_, err = search.Shrink(steps, err, play)
			t.Fatal(err)
		}
	})
}

func checkGenerators(t *testing.T, specs []*cmdline.Spec) {
	for _, spec := range specs {
		if _, ok := generators[spec.Name]; spec.Writes && !ok {
			t.Errorf("%s writes, but has no entry in generators", spec.Name)
		}
		checkGenerators(t, spec.Children)
	}
}

// playSession runs the steps on new databases, and returns the first violation of a law. With a
// server, it runs each step in a directory and on the server. It then checks the laws on the
// server, and compares the data of the two.
func playSession(t *testing.T, o Options, steps []step) error {
	local := newPlay(t, o.Program, "")
	defer local.remove()
	var remote *play
	if o.Server != "" {
		remote = newPlay(t, o.Program, o.Server)
		defer remote.remove()
		local.isReference = true
	}

	for _, s := range steps {
		if err := local.step(s); err != nil {
			return err
		}
		// On a server, compact --keep 0s commits an empty transaction, which undo 2 counts. So an
		// undo 2 that has found too little history in the directory is not run on the server.
		if remote == nil || local.isUndoPastTrim {
			continue
		}
		if err := remote.step(s); err != nil {
			return err
		}
		for db := range local.databases {
			want, got := local.meaning(local.databases[db].now.data), remote.meaning(remote.databases[db].now.data)
			if diff := difference(want, got); diff != "" {
				return remote.violation("a server equals a directory", diff)
			}
		}
	}
	return nil
}

// violation returns an error with the transcript of the session.
func (w *world) violation(law, complaint string) error {
	return fmt.Errorf("%s: %s\n%s", law, complaint, strings.Join(*w.transcript, "\n"))
}
