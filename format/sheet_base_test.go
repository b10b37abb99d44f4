package format

import "testing"

// exportedBase is the base of the row that TestSheetBase describes. Sheets outlive releases, so it
// must never change.
const exportedBase = "wcZKKjcmKFPxkcDghfgfmbDQfBvVfmbGZpXZKgbkWWMdDFMxfmHQG"

func TestSheetBase(t *testing.T) {
	var written SheetBase
	written.Reset("db", "shop", "o:1")
	written.Add("city", []byte("Oslo"))
	written.Add("note", []byte("a\r\nb"))
	written.Add("gap", nil)
	written.Add("value", []byte("\xff"))
	if got := string(written.AppendText(nil)); got != exportedBase {
		t.Errorf("AppendText() = %s, want %s", got, exportedBase)
	}

	base, ok := ParseSheetBase([]byte(exportedBase))
	if !ok {
		t.Fatal("ParseSheetBase failed")
	}
	if !base.IsFrom("db") || base.IsFrom("other") {
		t.Error("IsFrom does not tell the database from another")
	}
	if key := base.Key(); key != SheetKey("shop", "o:1") || key == SheetKey("", "o:1") || key == SheetKey("shop", "o:2") {
		t.Error("Key does not tell the key from others")
	}
	for _, test := range []struct {
		column, text string
		want         bool
	}{
		{"city", "Oslo", true},
		{"city", "oslo", false},
		{"city", "", false},
		{"note", "Oslo", false},
		{"note", "a\nb", true},
		{"gap", "", true},
		{"gap", "x", false},
		{"new", "", true},
		{"value", "\xff", true},
		{"value", "", true},
		{"value_b64", "/w==", true},
	} {
		if got := base.Has(test.column, []byte(test.text)); got != test.want {
			t.Errorf("Has(%q, %q) = %v, want %v", test.column, test.text, got, test.want)
		}
	}
}

func TestChangedSheetBaseIsNoticed(t *testing.T) {
	for i := range len(exportedBase) - 1 { // The last letter may have unused bits.
		replaced := []byte(exportedBase)
		replaced[i] ^= 'a' - 'A'
		for _, text := range []string{string(replaced), exportedBase[:i], exportedBase[:i] + exportedBase[i+1:]} {
			if _, ok := ParseSheetBase([]byte(text)); ok {
				t.Errorf("ParseSheetBase(%q) succeeds", text)
			}
		}
	}
}

func FuzzParseSheetBase(f *testing.F) {
	f.Add([]byte(exportedBase))
	f.Add([]byte("new"))
	f.Fuzz(func(t *testing.T, text []byte) {
		base, ok := ParseSheetBase(text)
		if !ok {
			return
		}
		if again, ok := ParseSheetBase(base.AppendText(nil)); !ok || string(again.b) != string(base.b) {
			t.Errorf("%q changes when it is written and parsed again", text)
		}
	})
}
