package lawtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
)

// This file generates the random sessions of Check. A session is a list of steps, each of which
// runs kvsh commands on one of two databases. It picks its keys from a set of only three to five,
// so that its commands keep meeting each other's data. A session stays valid when steps are left
// out, so a failing one can be shrunk.
//
// The methods of generator that are named after a command, such as set and del, return the words of
// one random use of that command.

// A step is one or more commands, the form in which they run, and the files that they read. Their
// words may hold placeholders, which are filled in when the step runs:
//
//	{dir}       the directory with the input files
//	{self}      the database of the step
//	{peer}      the other database
//	{snapshot}  the newest snapshot of the step's database
//	{rev:N}     the revision after step N
type step struct {
	id       int
	db       int // 0 or 1
	author   string
	family   string
	commands [][]string
	form     form
	files    map[string]string // the contents of the input files, by name
	seed     uint64            // for the choices that the laws make
	hasRival bool              // the step is also tried beside a second writer
}

// A form is a way to run commands. All forms should have the same effect.
type form string

const (
	alone      form = "alone"
	asJSON     form = "--json"
	inScript   form = "script"
	atomically form = "--atomic"
	afterBegin form = "begin"
	underTry   form = "try"
	underLock  form = "lock"
)

// expiredSoon is a TTL that has run out when the next step starts.
const expiredSoon = "1ms"

// A source generates the uses of one command.
type source struct {
	weight     int // how often the command is chosen, relative to the others
	generate   func(*generator) []string
	form       form // if set, the step is several everyday commands in this form, and generate is nil
	isEveryday bool // the command is a plain transaction on keys
	needsFiles bool // the command does not work on a server
	isWhole    bool // the command is about the whole database, so it gets no --cf
}

// generators has an entry for each command that writes, and for those that prepare its input.
var generators = map[string]source{
	"set":       {weight: 20, generate: (*generator).set, isEveryday: true},
	"mset":      {weight: 3, generate: (*generator).mset, isEveryday: true},
	"incr":      {weight: 3, generate: (*generator).incr, isEveryday: true},
	"del":       {weight: 6, generate: (*generator).del, isEveryday: true},
	"ttl":       {weight: 4, generate: (*generator).ttl, isEveryday: true},
	"mv":        {weight: 4, generate: func(g *generator) []string { return g.transfer("mv") }, isEveryday: true},
	"cp":        {weight: 3, generate: func(g *generator) []string { return g.transfer("cp") }, isEveryday: true},
	"import":    {weight: 7, generate: (*generator).load, isEveryday: true},
	"edit":      {weight: 3, generate: (*generator).edit, isEveryday: true},
	"commit":    {weight: 6, form: afterBegin},
	"try":       {weight: 3, form: underTry, needsFiles: true},
	"undo":      {weight: 12, generate: (*generator).undo},
	"redo":      {weight: 3, generate: fixed("redo", "-y")},
	"forget":    {weight: 4, generate: (*generator).forget},
	"memo":      {weight: 2, generate: (*generator).memo},
	"work":      {weight: 2, generate: (*generator).work},
	"conflicts": {weight: 3, generate: (*generator).conflicts},
	"sync":      {weight: 9, generate: fixed("sync", "--once", "{peer}")},
	"rekey":     {weight: 2, generate: fixed("rekey", "--new-key"), isWhole: true},
	"compact":   {weight: 2, generate: (*generator).compact, isWhole: true},
	"init":      {weight: 1, generate: fixed("init"), isWhole: true},
	"config":    {weight: 1, generate: fixed("config", "history.keep", "30d"), isWhole: true},
	"snapshot":  {weight: 4, generate: (*generator).snapshot, isWhole: true, needsFiles: true},
	"restore":   {weight: 8, generate: (*generator).restore, needsFiles: true},
	"receive":   {weight: 2, generate: fixed("send", "--", "kvsh", "{self}-replica.kv", "receive"), isWhole: true, needsFiles: true},
	"repair":    {weight: 1, generate: fixed("repair", "--apply"), isWhole: true, needsFiles: true},
	"serve":     {weight: 3, generate: (*generator).serve, needsFiles: true},
}

func fixed(words ...string) func(*generator) []string {
	return func(*generator) []string { return words }
}

// These are the pools from which a generator picks. A repeated element is picked more often.
var (
	allKeys  = []string{"a", "n", "u:1", "u:2", "v:1", "job:1", "job:2", "7", "u:*", "é k"}
	prefixes = []string{"u:", "v:", "job:"}
	authors  = []string{"ann", "ann", "bob"}
	families = []string{"", "", "", "db1"}
	ttls     = []string{"2h", "20h", "200h"} // far enough apart to tell them apart after rounding
)

// A generator makes the steps of one session.
type generator struct {
	r             *rand.Rand
	keys          []string
	all, everyday []string // names of commands, repeated by weight
	hasRival      bool
	onServer      bool
	tokens        int  // the number of calls of token
	step          step // the step that is being generated
}

func newGenerator(r *rand.Rand, onServer bool) *generator {
	g := &generator{r: r, hasRival: r.IntN(3) == 0, onServer: onServer}
	for _, i := range r.Perm(len(allKeys))[:3+r.IntN(3)] {
		g.keys = append(g.keys, allKeys[i])
	}
	for _, name := range slices.Sorted(maps.Keys(generators)) {
		source := generators[name]
		// Each session stresses some commands and leaves others out, but it always has set.
		stress := pick(g, 0, 1, 1, 3)
		if name == "set" {
			stress = 1
		}
		if onServer && source.needsFiles {
			continue
		}
		names := slices.Repeat([]string{name}, source.weight*stress)
		g.all = append(g.all, names...)
		if source.isEveryday {
			g.everyday = append(g.everyday, names...)
		}
	}
	return g
}

// session returns length random steps, whose IDs count from 1.
func (g *generator) session(length int) (steps []step) {
	for id := 1; id <= length; id++ {
		g.step = step{
			id: id, db: pick(g, 0, 0, 1), author: pick(g, authors...), family: pick(g, families...),
			form: alone, files: map[string]string{}, seed: g.r.Uint64(), hasRival: g.hasRival,
		}
		source := generators[pick(g, g.all...)]
		// The first steps add keys, so that most later commands find something to work on.
		if id <= 4 {
			source = generators[pick(g, "mset", "import", "set")]
		}
		if source.form == "" {
			g.step.commands = [][]string{source.generate(g)}
		} else {
			g.step.form = source.form
			for range 2 + g.r.IntN(2) {
				g.step.commands = append(g.step.commands, generators[pick(g, g.everyday...)].generate(g))
			}
		}
		if source.isWhole || slices.Contains(g.step.commands[0], "--replace") {
			g.step.family = ""
		}
		steps = append(steps, g.step)
	}
	return steps
}

func pick[T any](g *generator, options ...T) T { return options[g.r.IntN(len(options))] }

// either returns the words of one of the alternatives.
func (g *generator) either(alternatives ...[]string) []string { return pick(g, alternatives...) }

// maybe returns the words in the given percentage of calls.
func (g *generator) maybe(percent int, words ...string) []string {
	if g.r.IntN(100) < percent {
		return words
	}
	return nil
}

func words(words ...string) []string { return words }

func (g *generator) key() string { return pick(g, g.keys...) }

// prefix returns one of the keys up to and including its first colon, or all of a key without one.
func (g *generator) prefix() string {
	key := g.key()
	if group, _, ok := strings.Cut(key, ":"); ok {
		return group + ":"
	}
	return key
}

// rev returns a placeholder for the revision after a recent step.
func (g *generator) rev() string {
	return fmt.Sprintf("{rev:%d}", max(0, g.step.id-pick(g, 1, 2, 3, 4, 6, 10)))
}

// token returns a text that no other value has, such as "val00007x", so that a law can search files
// and output for it. kind is "val", or "hush" for the plain text of a secret.
func (g *generator) token(kind string) string {
	g.tokens++
	return fmt.Sprintf("%s%05dx", kind, g.tokens)
}

func (g *generator) value() string {
	token := g.token("val")
	object := fmt.Sprintf(`{"n":%d,"t":%q}`, pick(g, 1, 5), token)
	return pick(g, token, token, token+" 'q\"\n", "5", "", object, object)
}

// file adds an input file to the step, and returns its path.
func (g *generator) file(extension, content string) string {
	name := fmt.Sprintf("input%d-%d.%s", g.step.id, len(g.step.files), extension)
	g.step.files[name] = content
	return "{dir}/" + name
}

// lifetime returns a --ttl flag, or nothing. Only a command that runs alone may get expiredSoon.
// Among several commands, timing would decide whether the next one still sees the key.
func (g *generator) lifetime() []string {
	if g.step.form != alone {
		return g.maybe(30, "--ttl", pick(g, ttls...))
	}
	return g.maybe(30, "--ttl", pick(g, slices.Concat(ttls, ttls, words(expiredSoon))...))
}

func (g *generator) set() []string {
	switch g.r.IntN(7) {
	case 0:
		return slices.Concat(words("set", "--secret"), g.lifetime(), words("--file", g.file("txt", g.token("hush")), g.key()))
	case 1:
		return g.either(words("set", "-F", "t", "--", g.key(), g.token("val")), words("set", "--file", g.file("bin", "\xff\x00"+g.token("val")), g.key()))
	case 2:
		return slices.Concat(words("set", "--append"), g.maybe(40, "-F", pick(g, "l", "l", "t")), g.lifetime(), words("--", g.key(), g.value()))
	}
	condition := g.maybe(20, g.either(words("--if-absent"), words("--if-exists"), words("--if-value", "5"), words("--old"))...)
	return slices.Concat(words("set"), g.either(g.lifetime(), g.maybe(30, "--keep-ttl")), condition, words(g.key(), g.value()))
}

func (g *generator) mset() []string {
	return slices.Concat(words("mset"), g.lifetime(), g.maybe(20, "--if-absent"), words(g.key(), g.value(), g.key(), g.value()))
}

func (g *generator) incr() []string {
	return slices.Concat(words("incr"), g.either(g.lifetime(), words("-F", "n")), words(g.key()))
}

func (g *generator) del() []string {
	return append(words("del", "-y"), g.either(
		words("--exact", g.key()), words(g.key(), g.key()), words("-F", "t", g.key()), words(g.prefix()+"*"),
		words("--prefix", g.prefix(), "-n", "1"), words("-w", "n>3"), words("--all"),
	)...)
}

func (g *generator) ttl() []string {
	return words("ttl", g.key(), pick(g, append(words("none"), ttls...)...))
}

func (g *generator) transfer(name string) []string {
	operands := g.either(words(g.key(), g.key()), words("--prefix", g.prefix(), pick(g, prefixes...)))
	return slices.Concat(words(name), g.maybe(60, "-f"), operands)
}

func (g *generator) edit() []string {
	return g.either(
		words("edit", g.key(), "--", "sed", "s/$/e/"),
		words("edit", "--prefix", g.prefix(), "--", "sed", pick(g, "s/val/Val/", "s/u:1/v:1/; s/job:1/job:2/")),
		slices.Concat(words("edit", g.key()), g.fieldChanges()),
		slices.Concat(words("edit", "-y"), g.either(words("--prefix", g.prefix()), words("-w", "n>3")), g.fieldChanges()),
	)
}

func (g *generator) fieldChanges() []string {
	change := func() []string {
		return g.either(words("--set", "t="+g.token("val")), words("--set", "u=5"), words("--unset", "t"), words("--remove", "l=5"))
	}
	return slices.Concat(change(), g.maybe(50, change()...))
}

// load returns a use of import.
func (g *generator) load() []string {
	secret := g.maybe(20, "--secret")
	var input strings.Builder
	for _, i := range g.r.Perm(len(g.keys))[:1+g.r.IntN(3)] {
		record := map[string]string{"key": g.keys[i], "value": g.value()}
		if secret != nil {
			record["value"] = g.token("hush")
		}
		if g.r.IntN(6) == 0 {
			record["expires"] = "2090-01-01T00:00:00Z"
		}
		_ = json.NewEncoder(&input).Encode(record) // strings can always be encoded
	}
	mode := g.either(nil, nil, words("--diff"), words("--delete", "-y"), words("--on-conflict", pick(g, "keep", "fail")))
	return slices.Concat(words("import"), secret, mode, words(g.file("jsonl", input.String())))
}

func (g *generator) undo() []string {
	ways := [][]string{nil, words("--again"), words("2"), words("--key", g.key()), words("--at", g.rev()), words("--author", pick(g, authors...))}
	// A server and a directory number the revisions of a sync differently, so --rev could select
	// different writes in the two.
	if !g.onServer {
		ways = append(ways, words("--rev", g.rev()))
	}
	return slices.Concat(words("undo"), g.either(ways...), g.maybe(10, "-f"), words("-y"))
}

func (g *generator) forget() []string {
	return slices.Concat(words("forget", "-y"), g.maybe(40, "--keep-current"), words(g.key()))
}

func (g *generator) memo() []string {
	return slices.Concat(words("memo", "--key", g.key(), "--"), g.either(words("echo", g.token("val")), words("false")))
}

func (g *generator) work() []string {
	return words("work", "-y", "--prefix", g.prefix(), "--", pick(g, "true", "false"))
}

func (g *generator) conflicts() []string {
	return slices.Concat(words("conflicts", pick(g, "--take", "--take", "--dismiss")), g.maybe(30, "-f"), words(pick(g, "--all", g.key())))
}

func (g *generator) compact() []string {
	return append(words("compact"), g.maybe(50, "--keep", "0s")...)
}

func (g *generator) snapshot() []string {
	return words("snapshot", "save", fmt.Sprintf("{dir}/snapshot%d.kvs", g.step.id))
}

func (g *generator) restore() []string {
	from := g.either(words("{snapshot}"), words("{self}", "--at", g.rev()))
	what := g.either(words("--replace"), words("--key", g.key()), words("--prefix", g.prefix()), words("--all"), words("--all", "--delete"))
	return slices.Concat(words("restore", "-y"), from, what)
}

func hasRedisCLI() bool {
	_, err := exec.LookPath("redis-cli")
	return err == nil
}

func (g *generator) serve() []string {
	request := g.either(
		words("set", g.key(), g.token("val")), words("del", g.key(), g.key()), words("incr", g.key()), words("rename", g.key(), g.key()),
		words("append", g.key(), "z"), words("expire", g.key(), "7200"), words("flushdb"),
	)
	if !hasRedisCLI() {
		return words("serve", "--", "true")
	}
	return append(words("serve", "--", "sh", "-c", `redis-cli -e -h 127.0.0.1 -p "$REDIS_PORT" "$@"`, "sh"), request...)
}
