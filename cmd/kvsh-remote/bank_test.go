package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"kvsh/scripts/etcdtest"
	"kvsh/scripts/redistest"
	"kvsh/scripts/search"
)

const (
	accounts  = 4
	tellers   = 8
	transfers = 8 // per teller
)

// A bankTransfer moves money between two accounts and writes a receipt, in one process.
type bankTransfer struct {
	id               string
	from, to, amount int
	isAtomic         bool          // it uses --atomic instead of begin and commit
	killAfter        time.Duration // 0: never

	status int // -1 if it was killed
	output string
	stderr string // may tell of the recovery from another process's kill
}

func (tr *bankTransfer) run(db string) {
	script := fmt.Sprintf("incr account:%d -%d; incr account:%d %[2]d; set receipt:%[4]s 1", tr.from, tr.amount, tr.to, tr.id)
	args := []string{db, "--atomic", "-c", script}
	if !tr.isAtomic {
		args = []string{db, "-c", "begin; " + script + "; commit; set done:" + tr.id + " 1"}
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	c := exec.CommandContext(ctx, "kvsh", args...)
	var out, errs strings.Builder
	c.Stdout, c.Stderr = &out, &errs
	err := c.Start()
	if err == nil {
		if tr.killAfter > 0 {
			time.AfterFunc(tr.killAfter, cancel)
		}
		err = c.Wait()
	}
	tr.status, tr.output, tr.stderr = c.ProcessState.ExitCode(), out.String(), errs.String()
	if err != nil {
		tr.stderr += err.Error()
	}
}

// Eight processes at a time make random transfers, and some are killed. The balances must follow from the receipts, and each
// exit status must tell the truth about its receipt.
func TestBank(t *testing.T) {
	for name, start := range map[string]func(t *testing.T) string{
		"directory": func(t *testing.T) string { return t.TempDir() },
		"redis":     func(t *testing.T) string { return "redis://" + redistest.Start(t, "--appendfsync", "no").Addr() },
		"etcd":      func(t *testing.T) string { return "etcd://" + etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts() },
	} {
		t.Run(name, func(t *testing.T) {
			place := start(t)
			search.Rounds(t, 1, func(t *testing.T, r *rand.Rand) {
				db := fmt.Sprintf("%s/bank%d", place, r.Uint64())
				auditBank(t, db, runBank(t, db, r))
			})
		})
	}
}

func runBank(t *testing.T, db string, r *rand.Rand) []bankTransfer {
	began := time.Now()
	mustRunKvsh(t, "", db, "set", "open", "1")
	lifetime := tellers * time.Since(began) // roughly, so that kills land at every stage
	all := make([]bankTransfer, tellers*transfers)
	for i := range all {
		all[i] = bankTransfer{id: strconv.Itoa(i), from: r.IntN(accounts), to: r.IntN(accounts), amount: 1 + r.IntN(1000), isAtomic: r.IntN(2) == 0}
		if r.IntN(4) == 0 {
			all[i].killAfter = 1 + time.Duration(r.Float64()*float64(lifetime))
		}
	}
	var running sync.WaitGroup
	for own := range slices.Chunk(all, transfers) {
		running.Go(func() {
			for i := range own {
				own[i].run(db)
			}
		})
	}
	running.Wait()
	return all
}

func auditBank(t *testing.T, db string, all []bankTransfer) {
	stored := map[string]int{}
	for line := range strings.Lines(mustRunKvsh(t, "", db, "-q", "list", "-v")) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "\t")
		stored[key], _ = strconv.Atoi(value)
	}
	var balances [accounts]int
	statuses := map[int]int{}
	for _, tr := range all {
		statuses[tr.status]++
		booked, done := stored["receipt:"+tr.id] == 1, stored["done:"+tr.id] == 1
		if booked {
			balances[tr.from] -= tr.amount
			balances[tr.to] += tr.amount
		}
		var isTrue bool
		switch tr.status {
		case 0:
			printedOnce := len(strings.Fields(tr.output)) == 2 || tr.killAfter > 0
			isTrue = booked && done != tr.isAtomic && printedOnce
		case 1:
			isTrue = !tr.isAtomic && !booked && !done
		case -1:
			isTrue = tr.killAfter > 0 && (booked || !done)
		}
		if !isTrue {
			t.Errorf("%+v: booked = %v, done = %v", tr, booked, done)
		}
	}
	for i, want := range balances { // they add up to 0
		if got := stored[fmt.Sprint("account:", i)]; got != want {
			t.Errorf("account %d = %d, want %d", i, got, want)
		}
	}
	t.Logf("%d committed, %d conflicts, %d killed", statuses[0], statuses[1], statuses[-1])
}
