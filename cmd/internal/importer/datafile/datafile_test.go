package datafile

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
)

func TestRefusalSuggestsImport(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ text, key, wantFlags string }{
		{"id,a\n1,x\n2,y,z\n", "id", "--key id --ragged"},
		{"id,a\n1,x\n", "other", "--key id"},
		{"id,a\n1,x\n2,y,z\n", "", "--number --ragged"},
		{"1,2,3\n4,5,6\n", "", "--number --header no"},
	} {
		if err := os.WriteFile("t.csv", []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}

		_, err := Convert(t.Context(), "t.csv", Options{Key: c.key})
		refusal, ok := errors.AsType[*exit.Error](err)
		if !ok {
			t.Fatalf("Convert(%q) = %v, want an error with a hint", c.text, err)
		}
		want := "kvsh t.kv import " + c.wantFlags + " t.csv"
		if got := fmt.Sprint(refusal.Hint); !strings.Contains(got, want) {
			t.Errorf("Convert(%q) has the hint %s, want %s", c.text, got, want)
		}
	}
}
