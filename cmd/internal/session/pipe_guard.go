package session

import (
	"crypto/rand"
	"fmt"
	"os"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/engine/ospath"
)

// At the prompt, sh runs the text after a |, and may start a second kvsh. If that kvsh names no
// database, it takes the one in KVSH_DB. In two situations, this is probably not what the user
// expects:
//
//	app.kv(tx:1)> list | xargs kvsh del        it would bypass the transaction
//	app.kv> list -d old.kv | xargs kvsh del    it would delete from old.kv, not from app.kv
//
// The shell does not try to learn what sh will run. It puts a PipeGuard in the environment, and
// each kvsh below it checks its own commands with CheckPipeGuard.
//
// The shell must also hear of a refusal, so that it does not run the rest of a pasted text. An exit
// status would get lost in sh, so the refusing kvsh creates an empty directory, called the marker.

// pipeVariable holds a PipeGuard in pipeGuardFormat: the guarded value of KVSH_DB, allowsReads, and
// the path of the marker.
const (
	pipeVariable    = "KVSH_PIPE"
	pipeGuardFormat = "%q %t %q"
)

// A PipeGuard keeps a kvsh after a | from using a database that it has only inherited.
type PipeGuard struct {
	allowsReads bool
	marker      string // does not exist until a command is refused
}

// GuardWrites returns a guard that refuses commands that can write.
func GuardWrites() *PipeGuard { return &PipeGuard{allowsReads: true, marker: newMarkerPath()} }

// GuardAll returns a guard that refuses all commands that use the database.
func GuardAll() *PipeGuard { return &PipeGuard{marker: newMarkerPath()} }

func newMarkerPath() string {
	return dbpath.Absolute(ospath.Join(os.TempDir(), "kvsh-refused-"+rand.Text()))
}

// Finish removes the marker, and reports whether the guard has refused a command. Call it after the
// piped program has exited. g may be nil.
func (g *PipeGuard) Finish() (hasRefused bool) {
	return g != nil && os.Remove(g.marker) == nil
}

// environment returns the variable that passes g to a program whose KVSH_DB is db, or nil if g is
// nil.
func (g *PipeGuard) environment(db string) []string {
	if g == nil {
		return nil
	}
	return []string{pipeVariable + "=" + fmt.Sprintf(pipeGuardFormat, db, g.allowsReads, g.marker)}
}

// inheritedPipeGuard returns the guard that applies to the running command. It returns nil if there
// is none, or if the user has chosen the database, by naming it or by changing KVSH_DB.
func (s *Session) inheritedPipeGuard() *PipeGuard {
	text := s.inheritance().pipeGuard
	if text == "" || s.Settings.DB != "" {
		return nil
	}

	var g PipeGuard
	var guarded string
	_, err := fmt.Sscanf(text, pipeGuardFormat, &guarded, &g.allowsReads, &g.marker)
	if err != nil || s.Getenv("KVSH_DB") != guarded {
		return nil
	}
	return &g
}

// pipeGuardEnvironment returns the variable that lifts an inherited guard for the programs of a
// command whose database the user has chosen, as in kvsh old.kv lock job -- kvsh del k. Otherwise
// it returns nil, and the programs inherit the guard.
func (s *Session) pipeGuardEnvironment() []string {
	if s.inheritance().pipeGuard == "" || s.inheritedPipeGuard() != nil {
		return nil
	}
	return []string{pipeVariable + "="}
}

// CheckPipeGuard returns an error, and creates the marker, if a shell above this process forbids
// the running command. writes says whether the command can change the session's database.
func (s *Session) CheckPipeGuard(writes bool) error {
	g := s.inheritedPipeGuard()
	onlyReads := !writes || s.Settings.DryRun || s.Settings.ReadOnly
	if g == nil || (g.allowsReads && onlyReads) {
		return nil
	}

	_ = os.Mkdir(g.marker, 0o700) // An earlier refusal may have created it.
	return exit.Refusedf("a database must be named in this pipe")
}
