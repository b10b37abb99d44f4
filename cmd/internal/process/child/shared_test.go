package child

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"kvsh/cmd/internal/process/terminal"
)

// Programs write to files directly if they can, and share one merger if both streams lead to the
// same file.
func TestSharedOutputChoosesWriters(t *testing.T) {
	_, a := pipe(t)
	_, b := pipe(t)
	for _, c := range []struct {
		name                 string
		out, err             io.Writer
		wholeLines           bool
		wantDirect, wantSame bool
	}{
		{name: "two files", out: a, err: b, wantDirect: true},
		{name: "one file", out: a, err: a, wantDirect: true, wantSame: true},
		{name: "two files in whole lines", out: a, err: b, wholeLines: true},
		{name: "one file in whole lines", out: a, err: a, wholeLines: true, wantSame: true},
		{name: "no files", out: io.Discard, err: io.Discard},
	} {
		term := terminal.New(terminal.Streams{Out: c.out, Err: c.err})
		stdout, stderr, end, err := SharedOutput(t.Context(), term, c.wholeLines)
		if err != nil {
			t.Fatal(err)
		}
		isDirect := stdout == c.out && stderr == c.err
		if isSame := stdout == stderr; isDirect != c.wantDirect || isSame != c.wantSame {
			t.Errorf("%s: direct, same = %t, %t, want %t, %t", c.name, isDirect, isSame, c.wantDirect, c.wantSame)
		}
		if err := end(); err != nil {
			t.Error(err)
		}
	}
}

// If the results of the command are redirected, the stdout of the programs follows them at once.
func TestSharedOutputFollowsRedirection(t *testing.T) {
	var target, messages strings.Builder
	term := terminal.New(terminal.Streams{Out: io.Discard, Err: &messages})
	data := bufio.NewWriter(&target)
	term.Data, term.Redirected = data, true

	stdout, stderr, end, err := SharedOutput(t.Context(), term, false)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(stdout, "result\n")
	_, _ = io.WriteString(stderr, "message\n")
	_, _ = io.WriteString(term.Notes, "note\n")
	if target.String() != "result\n" || messages.String() != "message\nnote\n" {
		t.Errorf("the target has %q, and stderr has %q", &target, &messages)
	}
	if err := end(); err != nil || term.Data != data {
		t.Errorf("end() = %v, and has restored Data: %t", err, term.Data == data)
	}
}
