//go:build linux

package blackbox

import (
	"bufio"
	"context"
	varint "encoding/binary"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kvsh/scripts/testenv"
)

// A round of sync between this program and a recent release ends, whichever is the client, and at whichever call both sides write.
// The next round then leaves the last write of every key in both copies.
func TestReleasesSyncBesideWriters(t *testing.T) {
	for _, version := range releases[slices.Index(releases, "1.2.0"):] {
		for _, role := range []string{"client", "server"} {
			t.Run(version+"/"+role, func(t *testing.T) {
				client, server := buildRelease(t, version), program
				if role == "server" {
					client, server = server, client
				}
				for call := 0; syncBesideWriters(t, client, server, call) && !t.Failed(); call++ {
				}
			})
		}
	}
}

// syncBesideWriters writes to both copies before a round, and again before one call of that round. It reports whether the round
// had that call.
func syncBesideWriters(t *testing.T, clientProgram, serverProgram string, call int) (hasWritten bool) {
	dir := testenv.MemoryDir(t)
	client, server := replica{t, clientProgram, dir, "client.kv"}, replica{t, serverProgram, dir, "server.kv"}

	// Each letter of a key is one step of the test, which sets the key, deletes it or leaves it alone. Step 0 comes before the
	// first sync, steps 1 and 2 before the round, and steps 3 to 5 during the round.
	keys := []string{"s", "_"}
	for range 5 {
		var longer []string
		for _, key := range keys {
			longer = append(longer, key+"s", key+"d", key+"_")
		}
		keys = longer
	}
	want := map[string]string{}
	write := func(r replica, step int) {
		existing, script := r.values(), ""
		for _, key := range keys {
			switch {
			case key[step] == 's':
				want[key] = fmt.Sprint("step", step)
				script += fmt.Sprintf("set %s %s\n", key, want[key])
			case key[step] == 'd' && existing[key] != "":
				delete(want, key)
				script += fmt.Sprintf("del %s\n", key)
			}
		}
		r.must(script, "--atomic")
	}

	client.must("", "set", "first", "1") // A database has to exist before it can be listed.
	write(client, 0)
	client.must("", "sync", "--create", "--once", "--", server.program, server.name, "sync", "--stdio")
	write(client, 1)
	write(server, 2)
	syncThroughRelay(t, client, server, func(n int) {
		if n == call {
			write(server, 3)
			write(client, 4)
			write(server, 5)
			hasWritten = true
		}
	})
	if t.Failed() {
		t.Fatalf("the writes came before call %d", call)
	}
	check := func(when string, isDue func(key string) bool) {
		for _, r := range []replica{client, server} {
			got := r.values()
			for _, key := range keys {
				if isDue(key) && got[key] != want[key] {
					t.Errorf("writes before call %d: %s, %s has %s = %q, want %q", call, when, r.name, key, got[key], want[key])
				}
			}
		}
	}
	check("after the round", func(key string) bool { return strings.HasSuffix(key, "___") })
	syncThroughRelay(t, client, server, func(int) {})
	check("after the next round", func(string) bool { return true })
	return hasWritten
}

// A replica is a database, and the program that is used for it.
type replica struct {
	t                  *testing.T
	program, dir, name string
}

func (r replica) command(ctx context.Context, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, r.program, append([]string{"-q", "-d", r.name}, args...)...)
	c.Dir, c.Env = r.dir, environment(r.dir)
	return c
}

func (r replica) must(stdin string, args ...string) string {
	r.t.Helper()
	got := finish(r.t, r.command(r.t.Context(), args...), stdin)
	if got.code != 0 {
		r.t.Fatalf("kvsh %s %s: exit %d\nstderr: %s", r.name, describe(args), got.code, short(got.stderr))
	}
	return got.stdout
}

func (r replica) values() map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(r.must("", "list", "-v")) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "\t")
		values[key] = value
	}
	return values
}

// maxCalls is several times as many calls as a round between two small databases needs.
const maxCalls = 50

// syncThroughRelay runs sync --once, and calls before with the number of each call that is about to reach the server.
func syncThroughRelay(t *testing.T, client, server replica, before func(call int)) {
	ctx, cancel := context.WithTimeout(t.Context(), commandLimit)
	defer cancel()
	calls, answers := openFIFO(t), openFIFO(t)
	defer answers.Close()

	serving := server.command(ctx, "sync", "--stdio")
	serving.Stdout = answers
	toServer, err := serving.StdinPipe()
	if err == nil {
		err = serving.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer serving.Wait()
	defer toServer.Close()

	const link = `cat "$2" & cat >"$1"; kill $!`
	syncing := client.command(ctx, "sync", "--once", "--", "sh", "-c", link, "sh", calls.Name(), answers.Name())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer calls.Close() // This ends the loop below.
		if out, err := syncing.CombinedOutput(); err != nil {
			t.Errorf("sync --once: %v: %s", err, short(string(out)))
		}
	}()
	defer func() { cancel(); <-ended }()

	// After a first line, each call is its length as a uvarint and that many bytes; see engine/syncer/frame.go.
	fromClient := bufio.NewReader(calls)
	message, err := fromClient.ReadBytes('\n')
	for call := 0; err == nil; call++ {
		toServer.Write(message) // If this fails, the client does too.
		var size uint64
		if size, err = varint.ReadUvarint(fromClient); err != nil {
			break
		}
		if call == maxCalls {
			t.Errorf("the round has not ended after %d calls", call)
			return
		}
		before(call)
		frame := make([]byte, size)
		_, err = io.ReadFull(fromClient, frame)
		message = append(varint.AppendUvarint(nil, size), frame...)
	}
}

// openFIFO returns a new named pipe. It is open for reading and writing, so that nobody who opens it has to wait.
func openFIFO(t *testing.T) *os.File {
	path := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	return f
}
