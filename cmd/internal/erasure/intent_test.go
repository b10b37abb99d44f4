package erasure

import (
	"reflect"
	"testing"

	"kvsh/cmd/internal/dbconn"
	"kvsh/format/secret"
)

// An intent file gives back its lines whatever their keys are. If a crash has cut it off, it gives
// back no line that differs from one that was written.
func FuzzIntent(f *testing.F) {
	f.Add("", "token", "hunter2", 0)
	f.Add("my family", "a \"key\"\n\xff", "", 100)
	f.Add("f", "k", "text\n", 226)
	f.Fuzz(func(t *testing.T, family, key, text string, cut int) {
		one := dbconn.Secret{
			Family: family, Key: key,
			Sum: secret.SumOf([]byte(key)), Text: secret.SumsOfText([]byte(text)),
		}
		want := []dbconn.Secret{one, one}
		encoded := string(encodeIntent(want))
		if got := decodeIntent(encoded); !reflect.DeepEqual(got, want) {
			t.Errorf("decodeIntent(%q) = %v, want %v", encoded, got, want)
		}

		part := encoded[:min(max(cut, 0), len(encoded)-1)]
		if got := decodeIntent(part); len(got) > 0 && !reflect.DeepEqual(got, want[:1]) {
			t.Errorf("decodeIntent(%q) = %v, want at most %v", part, got, want[:1])
		}
		decodeIntent(text) // Any content must be harmless.
	})
}
