//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// These rows take a database through every bulk command. They run each command once, and their result is its peak memory.

// maxPrivateMiB is the limit for the anonymous memory of a bulk command.
const maxPrivateMiB = 256

// maxSecrets keeps rekey short. Each secret takes several public-key operations.
const maxSecrets = 20_000

func (b *bench) memoryOfSmallValues(steps []bulkStep) error {
	return b.memory("small", steps, b.values, newOrder)
}

func (b *bench) memoryOfLargeValues(steps []bulkStep) error {
	count, orderAt := b.largeOrders()
	return b.memory("large", steps, count, orderAt)
}

// largeOrders returns orders with notes of up to 1 MB. With the default of -values, they add up to 1 GB.
func (b *bench) largeOrders() (count int, orderAt func(i int) order) {
	const maxNote = 999_900
	var text strings.Builder
	r := rand.New(rand.NewPCG(1, 1))
	for text.Len() < 2*maxNote {
		text.WriteString(commonWords[r.IntN(len(commonWords))] + " ")
	}
	return b.values / 500, func(i int) order {
		r := rand.New(rand.NewPCG(uint64(i), 2))
		o := newOrder(i)
		o.note = text.String()[r.IntN(maxNote):][:1+r.IntN(maxNote)]
		return o
	}
}

// jsonLines returns a function that writes count orders as JSON lines in a scattered order, as in shuffled.
func jsonLines(count int, orderAt func(i int) order) func(w io.Writer, i int) {
	return func(w io.Writer, i int) {
		o := orderAt(i * 2654435761 % count)
		fmt.Fprintf(w, "{\"id\":\"%s\",%s}\n", o.id, o.fields())
	}
}

// sortSnapshot sorts the large orders in a snapshot, whose values have to be decompressed.
func (b *bench) sortSnapshot() error {
	count, orderAt := b.largeOrders()
	return b.measure(row{
		title: "`list -v --sort` on a snapshot of large values", maxPrivateMiB: maxPrivateMiB,
		kvsh: func(k *binary) job {
			snapshot := b.cached(k.hash+"-large.kvs", func(path string) {
				database, input := b.temp(k.hash+".kv"), b.file("large.jsonl", "", count, jsonLines(count, orderAt))
				b.do(k.command(database, "import", "--key", "id", input), k.command(database, "snapshot", "save", path))
			})
			return k.command(snapshot, "list", "-v", "--sort", "total").answering(sameLines).job()
		},
	})
}

// statsOfManyGroups has a group for each order.
func (b *bench) statsOfManyGroups() error {
	return b.measure(row{title: "`stats --by` with a group for each key", kvsh: b.onFresh(sameLines, "stats", "total", "--by", "key")})
}

// A bulkStep is a command in the life of a database. It runs in a directory that has the results of the earlier steps.
type bulkStep struct {
	line    string // the arguments of kvsh; KVSH stands for kvsh itself, and ONE% for one percent of the number of keys
	status  int    // the expected exit status
	removes string // files that are no longer needed before this step, as a glob
	damages string // a database that gets a damaged table before this step
	isMain  bool   // it runs by default, so it may depend only on other such steps
}

var bulkSteps = []bulkStep{
	{line: "a.kv import --key id all.jsonl", isMain: true},
	{line: "a.kv list -v"},
	{line: "a.kv list -v --sort total"},
	{line: "a.kv count -w total>5", isMain: true},
	{line: "a.kv grep -i gift"},
	{line: "a.kv stats"},
	{line: "a.kv stats --by customer total"},
	{line: "a.kv hash"},
	{line: "a.kv check"},
	{line: "a.kv export --key id -o x.csv"},
	{line: "x.kv import --key id x.csv"},
	{line: "x.csv count"},
	{line: "a.kv export -o x.json", removes: "x.*"},
	{line: "x.kv import x.json"},
	{line: "a.kv export --format resp -o x.resp", removes: "x.*"},
	{line: "x.kv import x.resp"},
	{line: "a.kv send x.kv", removes: "x.*"},
	{line: "a.kv snapshot save a.kvs", removes: "x.*"},
	{line: "a.kv snapshot verify a.kvs"},
	{line: "x.kv restore a.kvs"},
	{line: "x.kv edit --limit ONE% -- sed s/items/count/g"},
	{line: "x.kv repair --from a.kvs --to x.repaired.kv", damages: "x.kv"},
	{line: "a.kv sync --once --create x.kv", isMain: true, removes: "x.*"},
	{line: "a.kv import -y --key id --delete --diff changed.csv", isMain: true},
	{line: "a.kv diff a.kvs", status: 1},
	{line: "a.kv log"},
	{line: "a.kv --dry-run sync --once x.kv", isMain: true},
	{line: "a.kv sync --once -- KVSH x.kv sync --stdio"},
	{line: "x.kv restore -y --replace a.kvs"},
	{line: "a.kv restore -y --all a.kvs", removes: "x*"},
	{line: "a.kv undo -y"},
	{line: "a.kv mv -y --prefix order: old:"},
	{line: "a.kv cp -y --prefix old: new:"},
	{line: "a.kv del -y --prefix old:"},
	{line: "a.kv compact -y --keep 0s"},
	{line: "a.kv forget -y new:00000001"},
	{line: "x.kv import --secret --key id secrets.jsonl", isMain: true, removes: "[ax].kv*"},
	{line: "x.kv rekey --new-key"},
}

// mainBulkSteps returns the steps that run by default.
func mainBulkSteps() []bulkStep {
	return slices.DeleteFunc(slices.Clone(bulkSteps), func(step bulkStep) bool { return !step.isMain })
}

// memory measures steps on count orders.
func (b *bench) memory(name string, steps []bulkStep, count int, orderAt func(i int) order) error {
	jsonLine := jsonLines(count, orderAt)
	changedRow := func(w io.Writer, i int) {
		o := orderAt(i)
		if i%10 != 0 { // every tenth order is deleted, and the others change
			fmt.Fprintf(w, "%s,%s,%s,%s,%d,%s\n", o.id, o.customer, o.city, o.total, o.items+1, o.note)
		}
	}
	inputs := map[string]string{
		"all.jsonl":     b.file(name+".jsonl", "", count, jsonLine),
		"secrets.jsonl": b.file(name+"-secrets.jsonl", "", min(count, maxSecrets), jsonLine),
		"changed.csv":   b.file(name+".csv", "id,customer,city,total,items,note\n", count, changedRow),
	}
	for _, k := range b.binaries {
		dir := b.temp(k.hash)
		b.must(os.Mkdir(dir, 0o700))
		for link, input := range inputs {
			b.must(os.Link(input, filepath.Join(dir, link)))
		}
	}
	for _, step := range steps {
		err := b.measure(row{
			title: fmt.Sprintf("%s values: `%s`", name, step.line), once: true, maxPrivateMiB: maxPrivateMiB,
			kvsh: func(k *binary) job {
				return func(int) (sample, error) { return step.run(k, b.temp(k.hash), count) }
			},
		})
		if err != nil {
			return err
		}
		if n := len(b.results); n > 0 { // the row takes many minutes
			last := &b.results[n-1]
			fmt.Fprintf(os.Stderr, "bench: %s: %s MiB\n", last.title, last.each(last.memory))
		}
	}
	return nil
}

func (step bulkStep) run(k *binary, dir string, count int) (sample, error) {
	if step.removes != "" {
		paths, _ := filepath.Glob(filepath.Join(dir, step.removes))
		for _, path := range paths {
			if err := os.RemoveAll(path); err != nil {
				return sample{}, err
			}
		}
	}
	if step.damages != "" {
		if err := damageTable(filepath.Join(dir, step.damages)); err != nil {
			return sample{}, err
		}
	}
	program, err := filepath.Abs(k.path)
	if err != nil {
		return sample{}, err
	}
	args := []string{"env", "-C", dir, "KVSH_IDENTITY=identity", program}
	placeholders := strings.NewReplacer("KVSH", program, "ONE%", strconv.Itoa(max(count/100, 1)))
	for word := range strings.FieldsSeq(step.line) {
		args = append(args, placeholders.Replace(word))
	}
	return command{args: args, status: step.status, withChildren: true}.run()
}

// damageTable overwrites some bytes in the middle of the largest table of a database.
func damageTable(database string) error {
	var largest string
	var size int64
	err := eachFile(filepath.Join(database, "tables"), func(f *os.File) error {
		info, err := f.Stat()
		if err == nil && info.Size() > size {
			largest, size = f.Name(), info.Size()
		}
		return err
	})
	if err != nil {
		return err
	}
	f, err := os.OpenFile(largest, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	// One place would be rebuilt from parity. Two that are 1 MiB apart share their sector of parity.
	_, err = f.WriteAt([]byte("damage"), size/2)
	if err == nil && size/2 > 1<<20 {
		_, err = f.WriteAt([]byte("damage"), size/2-1<<20)
	}
	return errors.Join(err, f.Close())
}
