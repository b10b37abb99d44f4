//go:build linux

package main

import (
	"fmt"
	"io"
	"math/rand/v2"
)

// liveImport commits each record of a pipe by itself. It measures user CPU time, because most
// of the elapsed time goes into the fsync of each record.
func (b *bench) liveImport() error {
	const script = "a script with a commit for each line"
	n := b.values / 10
	event := func(i int) (key, fields string) {
		x := rand.NewPCG(2, uint64(i)).Uint64()
		return fmt.Sprintf("event:%016x", x), fmt.Sprintf(`"user":%d,"path":"/items/%x"`, x%50_000, x>>(x%60))
	}
	path := b.temp("live.kv")
	timed := func(k *binary, write command) job {
		write.timesUserCPU, write.withChildren = true, true
		return b.creating(path, write, k.command(path, "list", "-v").answering(sameLines))
	}

	return b.measure(row{
		title: "user CPU time of `import --batch 1`, " + withCommas(n) + " records from a pipe",
		kvsh: func(k *binary) job {
			events := b.file("live.jsonl", "", n, func(w io.Writer, i int) {
				key, fields := event(i)
				fmt.Fprintf(w, "{\"id\":%q,%s}\n", key, fields)
			})
			write := k.command(path, "import", "--format", "jsonl", "--key", "id", "--batch", "1")
			write.args = append([]string{"sh", "-c", `cat | "$@"`, "sh"}, write.args...)
			return timed(k, write.reading(events))
		},
		baselines: []baseline{{script, func(k *binary) job {
			lines := b.file("live.kvsh", "", n, func(w io.Writer, i int) {
				key, fields := event(i)
				fmt.Fprintf(w, "set %s '{%s}'\n", key, fields)
			})
			// With --timeout, the lines of a script share no commit.
			return timed(k, k.command(path, "--timeout", "1h").reading(lines))
		}}},
		limits: []limit{{2, script}},
	})
}
