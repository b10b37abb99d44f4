package acceptance

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// The command runs in this process, so the file is like one that kvsh has opened for itself.
func TestExportRefusesPrivateDescriptor(t *testing.T) {
	db := testDirectory(t)
	f, err := os.Create(filepath.Join(t.TempDir(), "private"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	code, _, stderr := invoke(t, "", db, "export", "-o", fmt.Sprint("/dev/fd/", f.Fd()))
	written, err := os.ReadFile(f.Name())
	if err != nil || len(written) > 0 || !strings.Contains(stderr, "bad file descriptor") {
		t.Errorf("export = %d, %q and wrote %q, %v, want a bad file descriptor", code, stderr, written, err)
	}
}

func TestExportToStderrSocket(t *testing.T) {
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	journal, stderr := os.NewFile(uintptr(ends[0]), "journal"), os.NewFile(uintptr(ends[1]), "stderr")
	defer journal.Close()
	defer stderr.Close()

	p := shellProcess(t)
	kvshOutput(t, p.Args[1], "set", "a", "1")
	p.Args = append(p.Args, "export", "--format", "csv", "-o", "/dev/stderr")
	p.Stderr = stderr
	runErr := p.Run()
	if err := syscall.Shutdown(ends[1], syscall.SHUT_WR); err != nil {
		t.Fatal(err)
	}
	if got, _ := io.ReadAll(journal); runErr != nil || !strings.Contains(string(got), "a,1,\n") {
		t.Errorf("export = %v and wrote %q, want the key a", runErr, got)
	}
}
