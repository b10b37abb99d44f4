package acceptance

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine/disk/log"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
)

// The answer covers only the values that forget has counted before its question.
func TestForgetAfterAChangeAtItsPrompt(t *testing.T) {
	for _, test := range []struct {
		command, meanwhile, secondAnswer string
		questions                        int
		value                            string
		isKept                           bool
	}{
		{"forget a", "set a newest", "n", 2, "newest", true},
		{"forget a", "set a newest", "y", 2, "newest", false},
		{"forget a", "set b newest", "", 1, "current", false},
		{"forget a", "restore -y --replace t.kvs", "n", 2, "oldest", true},
		{"forget --keep-current a", "del a", "n", 2, "current", true},
		{"forget --keep-current a", "sync --once other.kv", "", 1, "oldest", true},
	} {
		t.Run(test.command+", "+test.meanwhile, func(t *testing.T) {
			t.Chdir(t.TempDir())
			succeed(t, "other.kv", "set", "a", "theirs")
			succeed(t, "t.kv", "set", "a", "oldest")
			succeed(t, "t.kv", "snapshot", "save", "t.kvs")
			succeed(t, "t.kv", "set", "a", "current")

			s, _, _ := testSession(t)
			s.Settings.DB = "t.kv"
			questions := 0
			s.AskUser = func(string) (string, error) {
				questions++
				if questions > 1 {
					return test.secondAnswer, nil
				}
				succeed(t, strings.Fields("t.kv "+test.meanwhile)...)
				return "y", nil
			}
			err := runLine(t.Context(), s, strings.Fields(test.command))

			if questions != test.questions {
				t.Errorf("forget = %v after %d questions, want %d", err, questions, test.questions)
			}
			_, versions, _ := invoke(t, "", "t.kv", "history", "a")
			if strings.Contains(versions, test.value) != test.isKept {
				t.Errorf("history = %q, want %q kept: %t", versions, test.value, test.isKept)
			}
		})
	}
}

// forget also removes what another forget has left of an old copy since the question.
func TestForgetBesideKilledForget(t *testing.T) {
	t.Chdir(t.TempDir())
	succeed(t, "t.kv", "-c", "set rent 1; snapshot save t.kvs; set pin hunter; restore -y --replace t.kvs")
	copies, err := local.OldCopies("t.kv", local.Options{})
	if err != nil || len(copies) != 1 {
		t.Fatalf("OldCopies = %q, %v, want one", copies, err)
	}

	s, _, _ := testSession(t)
	s.Settings.DB = "t.kv"
	s.AskUser = func(string) (string, error) {
		err := local.Forget(t.Context(), copies[0], "", []string{"pin"}, local.Options{FS: diesAtSegment{vfs.OS}})
		if !errors.Is(err, errDied) {
			t.Errorf("the other forget = %v, want %v", err, errDied)
		}
		return "y", nil
	}
	if err := runLine(t.Context(), s, []string{"forget", "pin"}); err != nil {
		t.Fatal(err)
	}
	if files, _ := exec.Command("grep", "-rla", "hunter", ".").Output(); len(files) > 0 {
		t.Errorf("these files still have the value:\n%s", files)
	}
}

var errDied = errors.New("killed")

// diesAtSegment is a file system on which no segment of a log can be removed.
type diesAtSegment struct{ vfs.FS }

func (f diesAtSegment) Remove(name string) error {
	if filepath.Base(filepath.Dir(name)) == log.Dir {
		return errDied
	}
	return f.FS.Remove(name)
}
