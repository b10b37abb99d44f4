package redis

import (
	"crypto/sha1"
	"embed"
	"errors"
	"fmt"
	"strings"
	"sync"
)

// plainEvals is how often a connection sends a script before it names the script by its hash. A user may lack the permission for
// EVALSHA, and a short command should leave no refusal in the server's ACL LOG.
const plainEvals = 3

// The scripts run on the server without another command in between.
//
//go:embed *.lua
var scripts embed.FS

// A program is a script as the server gets it: after prelude.lua, and without indentation and comment lines.
type program struct {
	text []byte
	hash string
}

// programs maps the name of a script to its *program.
var programs sync.Map

// programOf returns a script. It replaces each [$name] by the position of that argument, and $UNNAMED by the position after the
// named arguments. A script must always be called with the same names.
func programOf(name string, named []argument) *program {
	if p, ok := programs.Load(name); ok {
		return p.(*program)
	}
	prelude, _ := scripts.ReadFile("prelude.lua")
	body, _ := scripts.ReadFile(name + ".lua")
	source := string(prelude) + strings.ReplaceAll(string(body), "$UNNAMED", fmt.Sprint(len(named)+1))
	for i, a := range named {
		source = strings.ReplaceAll(source, "[$"+a.name+"]", fmt.Sprintf("[%d]", i+1))
	}
	var text []byte
	for line := range strings.Lines(source) {
		line = strings.TrimLeft(line, " ")
		if strings.HasPrefix(line, "--") {
			line = "\n" // The server's errors have line numbers.
		}
		text = append(text, line...)
	}
	p, _ := programs.LoadOrStore(name, &program{text, fmt.Sprintf("%x", sha1.Sum(text))})
	return p.(*program)
}

// An argument has a name, so that a script can write ARGV[$name] instead of a position.
type argument struct {
	name  string
	value any
}

// script returns the command that runs a script. Its first word is a *program, which the
// connection replaces with EVAL or EVALSHA (see wireForm).
func script(name string, keys []string, args ...any) []any {
	return scriptWith(name, keys, nil, args)
}

// scriptWith is like script, with named arguments before the others.
func scriptWith(name string, keys []string, named []argument, unnamed []any) []any {
	words := []any{programOf(name, named), len(keys)}
	for _, key := range keys {
		words = append(words, key)
	}
	for _, a := range named {
		words = append(words, a.value)
	}
	return append(words, unnamed...)
}

// A scriptCache knows which scripts a connection has sent to its server.
type scriptCache struct {
	evals        map[*program]int
	lacksEvalSHA bool
}

// wireForm returns the words to send for a command. It turns a script into EVAL or, if mayHash is
// true, perhaps into EVALSHA. It counts each EVAL toward plainEvals.
func (s *scriptCache) wireForm(command []any, mayHash bool) (words []any, isHashed bool) {
	p, isScript := command[0].(*program)
	if !isScript {
		return command, false
	}
	isCached := s.evals[p] >= plainEvals && !s.lacksEvalSHA
	if isCached && mayHash {
		return append([]any{"EVALSHA", p.hash}, command[1:]...), true
	}
	s.evals[p]++
	return append([]any{"EVAL", p.text}, command[1:]...), false
}

// needsText reports whether EVALSHA was refused in a way that EVAL can cure. If the server does not allow EVALSHA at all, the
// connection stops using it.
func (s *scriptCache) needsText(err error) bool {
	refused, _ := errors.AsType[refusal](err)
	if strings.Contains(strings.ToLower(string(refused)), "evalsha") {
		s.lacksEvalSHA = true
		return true
	}
	return isRefusedWith(err, "NOSCRIPT")
}
