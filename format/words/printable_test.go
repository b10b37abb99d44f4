package words

import "testing"

// A joiner is plain where it can be seen: between letters that it joins or keeps apart, and between emoji.
func TestJoinersArePlain(t *testing.T) {
	for text, want := range map[string]bool{
		"نمی\u200cخواهم":       true,
		"ශ්\u200dරී":           true,
		"👩\u200d💻":             true,
		"👩🏽\u200d💻":            true,
		"🏳\ufe0f\u200d🌈":       true,
		"👩\u200d👩\u200d👧":      true,
		"👩\u200c💻":             false,
		"user\u200c1":          false,
		"user\u200d1":          false,
		"\u200dخ":              false,
		"خ\u200c":              false,
		"👩\u200d":              false,
		"👩\u200d\u200d💻":       false,
		"\u200d💻":              false,
		"خ\u200c\u200cخ":       false,
		"\u202eنمی\u200cخواهم": false,
	} {
		if got := IsPlain(text); got != want {
			t.Errorf("IsPlain(%+q) = %v, want %v", text, got, want)
		}
		if got := string(AppendEscaped(nil, []byte(text), false)) == text; got != want {
			t.Errorf("AppendEscaped leaves %+q as it is: %v, want %v", text, got, want)
		}
	}
}
