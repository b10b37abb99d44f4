package redis

import (
	"crypto/sha1"
	"embed"
	"errors"
	"fmt"
	"strings"
	"sync"
)

// Operations that must be atomic are Lua scripts, which are embedded from the *.lua files of this
// directory. programOf prepares the text of a script once, script builds a command that refers to
// it, and each connection's scriptCache decides whether to send the text (EVAL) or its hash
// (EVALSHA).

// plainEvals is how often a connection sends a script before it names the script by its hash. A user may lack the permission for
// EVALSHA, and a short command should leave no refusal in the server's ACL LOG.
const plainEvals = 3

// The scripts run on the server without another command in between.
//
//go:embed *.lua
var scripts embed.FS

// A program is a script as the server gets it: prelude.lua followed by the script's own file,
// without indentation and with the comment lines emptied.
type program struct {
	text []byte
	hash string // the SHA-1 of text in hexadecimal, for EVALSHA
}

// programs maps the name of a script to its *program.
var programs sync.Map

// programOf returns the program for the file name.lua. It replaces each [$NAME] by the position of
// that named argument, and $UNNAMED by the position after the named arguments. For example, with
// the arguments id and since, ARGV[$since] becomes ARGV[2], and $UNNAMED becomes 3.
//
// The result is cached by name, so a script must always get the same names in the same order.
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
			// Keep the line, so that the line numbers in the server's errors stay useful.
			line = "\n"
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
	evals        map[*program]int // how often each script was sent with EVAL
	lacksEvalSHA bool             // the server has forbidden or disabled EVALSHA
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

// needsText reports whether err, the result of EVALSHA, calls for sending the script's text: the
// server does not know the hash, or does not allow EVALSHA. In the second case, the connection
// stops using EVALSHA.
func (s *scriptCache) needsText(err error) bool {
	refused, _ := errors.AsType[refusal](err)
	if strings.Contains(strings.ToLower(string(refused)), "evalsha") {
		s.lacksEvalSHA = true
		return true
	}
	return isRefusedWith(err, "NOSCRIPT")
}
