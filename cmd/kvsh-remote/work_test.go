package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"kvsh/cmd/internal/process/locks"
	"kvsh/engine/remote"
	"kvsh/scripts/etcdtest"
)

func TestWorkersShareAQueueCheaply(t *testing.T) {
	const jobs = 160
	relay := startCountedRedis(t)
	for _, workers := range []int{1, 4} {
		url := fmt.Sprintf("redis://%s/queue%d", relay.Addr, workers)
		fill(t, url, "job:", jobs)
		meteredServer{t, relay, url}.within(cost{6 * jobs, 10 * jobs}, fmt.Sprint(workers, " workers"), func() { runWorkers(t, url, workers, 1, jobs) })
	}
}

func TestSlotsRunEachJobOnce(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		fill(t, server+"/queue", "job:", 100)
		runWorkers(t, server+"/queue", 3, 20, 100)
	})
}

// runWorkers drains a queue, and checks that each job has run once and has a revision of its own.
func runWorkers(t *testing.T, url string, workers, slots, jobs int) {
	t.Helper()
	outputs := make([]string, workers)
	var running sync.WaitGroup
	for i := range outputs {
		running.Go(func() {
			var err error
			outputs[i], err = runKvsh("", "-q", url, "work", "-y", "-j", fmt.Sprint(slots), "job:*", "--", "sh", "-c", "echo ran")
			if err != nil {
				t.Errorf("work: %v: %s", err, outputs[i])
			}
		})
	}
	running.Wait()
	runs := strings.Count(strings.Join(outputs, ""), "ran\n")
	commits := strings.Count(mustRunKvsh(t, "", url, "log"), "work: done")
	if runs != jobs || commits != jobs {
		t.Errorf("%d jobs had %d runs and %d commits", jobs, runs, commits)
	}
}

func TestSlotsObeyTheLimitAndRecordFailures(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		url := server + "/queue"
		mustRunKvsh(t, numberedText("set job:%d x\n", 7), url, "--cf", "app")
		out, _ := runKvsh("", "-q", url, "--cf", "app", "work", "-y", "-j", "4", "-n", "6", "job:*", "--", "sh", "-c", "[ $KVSH_KEY != job:2 ]")
		if want := `5 of 7 done, 1 failed; "job:2" failed: exit status 1`; !strings.Contains(out, want) {
			t.Errorf("work printed %q, want %q", out, want)
		}
		if got, want := mustRunKvsh(t, "", url, "--cf", "app", "list"), "failed:job:2\njob:6\n"; got != want {
			t.Errorf("list = %q, want %q", got, want)
		}
	})
}

func TestLockFirst(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		url := server + "/queue"
		fill(t, url, "", remote.MaxCandidates)
		mustRunKvsh(t, "", url, "del", "1")
		set := locks.Set{Path: url, Server: openStore(t, url)}
		var candidates []remote.Candidate
		for i := range remote.MaxCandidates {
			candidates = append(candidates, remote.Candidate{Name: fmt.Sprint(i), Key: fmt.Sprint("\x00", i)})
		}
		first, err := set.Hold(t.Context(), "0", 0)
		if err != nil {
			t.Fatal(err)
		}
		defer first.Release()
		check := func(from, n int, want ...string) {
			t.Helper()
			attempts, err := set.HoldFirst(t.Context(), candidates[from:], n)
			var got []string
			for _, a := range attempts {
				switch {
				case a.Held != nil:
					t.Cleanup(a.Held.Release)
					got = append(got, "held")
				case a.Busy != nil:
					got = append(got, "busy")
				default:
					got = append(got, "gone")
				}
			}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("HoldFirst(from %d, %d) = %q, %v, want %q", from, n, got, err, want)
			}
		}
		check(0, 1, "busy", "gone", "held")
		check(2, 1, "busy", "held")
		check(4, 3, "held", "held", "held")
		check(remote.MaxCandidates-1, 16, "held")
		check(remote.MaxCandidates-1, 1, "busy")
		if _, err := set.Hold(t.Context(), "5", 0); err == nil {
			t.Error("Hold() took a lock that HoldFirst holds")
		}
	})
}

// A failed job that etcd cannot move in one commit is never lost, and does not keep later jobs from running.
func TestLargeFailedJobOnEtcd(t *testing.T) {
	t.Parallel()
	server := "etcd://" + etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()
	for _, test := range []struct {
		name    string
		size    int
		earlier string // the letter that fills failed:job:big, if that key exists
		isMoved bool
		message string
	}{
		{"first-failure", 600_000, "", true, ""},
		{"same-value", 600_000, "b", true, ""},
		{"other-value", 490_000, "a", true, "replaces an earlier failed job"},
		{"copy-too-large", 700_000, "a", false, "too large for the server to move"},
	} {
		for _, slots := range []string{"1", "2"} {
			t.Run(test.name+slots, func(t *testing.T) {
				url, value := server+"/"+test.name+slots, strings.Repeat("b", test.size)
				if test.earlier != "" {
					mustRunKvsh(t, strings.Repeat(test.earlier, test.size), url, "set", "--file", "-", "failed:job:big")
				}
				mustRunKvsh(t, value, url, "set", "--file", "-", "job:big")
				mustRunKvsh(t, "", url, "set", "job:mail", "hello")

				out, _ := runKvsh("", url, "work", "-y", "-j", slots, "job:*", "--", "sh", "-c", "[ $KVSH_KEY = job:mail ]")
				if !strings.Contains(out, "1 of 2 done, 1 failed") || !strings.Contains(out, test.message) {
					t.Errorf("work printed %q, want one job done, one failed, and %q", out, test.message)
				}
				key, wantKeys := "job:big", "failed:job:big\njob:big\n"
				if test.isMoved {
					key, wantKeys = "failed:job:big", "failed:job:big\n"
				}
				if got := mustRunKvsh(t, "", url, "list"); got != wantKeys {
					t.Errorf("list = %q, want %q", got, wantKeys)
				}
				if got := mustRunKvsh(t, "", url, "get", key); got != value {
					t.Errorf("get %s = %.20q, want the value of the job", key, got)
				}
			})
		}
	}
}
