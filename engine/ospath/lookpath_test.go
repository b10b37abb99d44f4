package ospath

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestLookPathFindsTheProgramOfSh(t *testing.T) {
	sh, err := exec.LookPath("sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	t.Chdir(dir)
	setup := exec.Command(sh, "-ec", `
		mkdir -p app/scripts app/bin bin plain folder/tool
		ln -s app/scripts link
		for d in . app/bin bin plain; do printf '#!%s\necho %s\n' "$0" "$d" > "$d/tool"; done
		chmod +x tool app/bin/tool bin/tool`, sh)
	if out, err := setup.CombinedOutput(); err != nil {
		t.Fatalf("the setup failed: %v\n%s", err, out)
	}

	for _, c := range []struct {
		path    string
		wantErr error
	}{
		{"DIR/link/../bin", nil},
		{"DIR/missing/../bin:DIR/app/bin", nil},
		{"DIR/plain:DIR/folder:DIR/bin/", nil},
		{"link/../bin", exec.ErrDot},
		{":DIR/bin", exec.ErrDot},
	} {
		t.Setenv("PATH", strings.ReplaceAll(c.path, "DIR", dir))
		want, err := exec.Command(sh, "-c", "tool").Output()
		if err != nil {
			t.Fatalf("with PATH=%s, sh failed: %v", c.path, err)
		}

		found, err := LookPath("tool")
		if !errors.Is(err, c.wantErr) {
			t.Errorf("with PATH=%s, LookPath returned the error %v, want %v", c.path, err, c.wantErr)
			continue
		}
		if got, err := exec.Command(found).Output(); string(got) != string(want) {
			t.Errorf("with PATH=%s, %s printed %q (%v), want %q", c.path, found, got, err, want)
		}
	}

	os.Unsetenv("PATH")
	if found, err := LookPath("tool"); !errors.Is(err, exec.ErrNotFound) {
		t.Errorf("without PATH, LookPath = %q, %v, want %v", found, err, exec.ErrNotFound)
	}
}
