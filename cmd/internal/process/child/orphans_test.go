package child

import (
	"slices"
	"testing"
	"time"
)

// A process gets SIGTERM no later than the producer of its data. These processes are made up, and
// are never signaled.
func TestTargetsIncludeConsumers(t *testing.T) {
	piped := func(pid, parent int, stdin, stdout string) process {
		p := process{pid: pid, parent: parent, diesOfTerm: true}
		if stdin != "" {
			p.stdin, p.reads = stdin, []string{stdin}
		}
		if stdout != "" {
			p.stdout, p.writes = stdout, []string{stdout}
		}
		return p
	}
	script, producer := piped(10, 1, "", ""), piped(20, 1, "", "a")
	filter, consumer := piped(11, 10, "a", "b"), piped(12, 10, "b", "")
	trappingFilter := filter
	trappingFilter.diesOfTerm = false
	const terminated = 29

	for _, c := range []struct {
		name    string
		members []process
		want    []int
	}{
		{"a child that consumes", []process{producer, piped(21, 20, "a", "")}, []int{21}},
		{"after its turn", []process{producer, piped(terminated, 20, "a", "")}, []int{20}},
		{"a child that logs", []process{piped(20, 1, "", "log"), piped(21, 20, "log", "")}, []int{20}},
		{"a pipeline in a script", []process{script, producer, filter, consumer}, []int{10, 11, 12}},
		{"a pipe that stays open", []process{script, producer, trappingFilter, consumer}, []int{10, 11}},
		{"no other producer", []process{script, filter, consumer}, []int{10}},
	} {
		r := &keptRun{logs: logPipes{"log": true}, terminated: map[int]time.Time{terminated: time.Now()}}
		orphans := orphansOf(c.members)
		var got []int
		for _, p := range r.targetsIn(orphans[0], orphans) {
			got = append(got, p.pid)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: targetsIn() = %v, want %v", c.name, got, c.want)
		}
	}
}
