package acceptance

import (
	"strings"
	"testing"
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
