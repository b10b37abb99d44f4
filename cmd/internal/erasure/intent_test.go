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
			QueuedKey: dbconn.QueuedKey{Family: family, Key: key},
			Sum:       secret.SumOf([]byte(key)), Text: secret.SumsOfText([]byte(text)),
		}
		forget := target{Secret: dbconn.Secret{QueuedKey: one.QueuedKey}, scope: deletedValues, after: 1234, place: text}
		wantSecrets, wantForgets := []dbconn.Secret{one}, []target{forget}
		encoded := string(encodeSecrets(wantSecrets)) + string(encodeForgets(wantForgets, forget.after, forget.place))
		secrets, forgets := decodeIntent(encoded)
		if !reflect.DeepEqual(secrets, wantSecrets) || !reflect.DeepEqual(forgets, wantForgets) {
			t.Errorf("decodeIntent(%q) = %v, %v, want %v, %v", encoded, secrets, forgets, wantSecrets, wantForgets)
		}

		part := encoded[:min(max(cut, 0), len(encoded)-1)]
		secrets, forgets = decodeIntent(part)
		if len(forgets) > 0 || (len(secrets) > 0 && !reflect.DeepEqual(secrets, wantSecrets)) {
			t.Errorf("decodeIntent(%q) = %v, %v, want at most %v", part, secrets, forgets, wantSecrets)
		}
		decodeIntent(text) // Any content must be harmless.
	})
}
