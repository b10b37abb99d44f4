package charset

import (
	"errors"
	"io"
	"os/exec"
	"strings"
	"testing"
	"testing/iotest"

	"kvsh/scripts/testenv"
)

func decode(text, name string) (string, error) {
	decoded, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(text)), name))
	return string(decoded), err
}

func TestNewReader(t *testing.T) {
	for _, test := range []struct{ text, name, want string }{
		{"", "", ""},
		{"Z\xfcrich", "", "Z\xfcrich"},
		{"\xef\xbb\xbfZürich", "windows-1252", "Zürich"},
		{"\xff\xfeZ\x00\xfc\x00", "shift_jis", "Zü"},
		{"\xfe\xff\x00Z\x00\xfc", "", "Zü"},
		{"\xff\xfe\xfd\xff", "", "\ufffd"},
		{"\ufffd", "", "\ufffd"},
		{"\x80", "Latin-1", "€"},
		{"\x80", "CP1252", "€"},
		{"\x80", "WIN1252", "€"},
		{"\x95\x5c", "Shift-JIS", "表"},
		{"a\x1ab\n\x1a", "", "a\x1ab\n"},
		{"\xff\xfe\x1a", Bytes, "\xff\xfe\x1a"},
	} {
		if got, err := decode(test.text, test.name); got != test.want || err != nil {
			t.Errorf("decode(%q, %q) = %q, %v, want %q", test.text, test.name, got, err, test.want)
		}
	}
}

func TestInvalidBytesAreNotReplaced(t *testing.T) {
	for text, name := range map[string]string{"a\x81": "windows-1252", "a\x95": "shift_jis", "\xff\xfea\x00\x00\xd8": ""} {
		if got, err := decode(text, name); got != "a" || !errors.Is(err, ErrWrongName) {
			t.Errorf("decode(%q, %q) = %q, %v, want a, and a mismatch", text, name, got, err)
		}
	}
}

// Every listed name decodes what iconv encodes under that name.
func TestNamesAgreeWithIconv(t *testing.T) {
	testenv.Need(t, "iconv")
	words := map[string]string{
		"Western Europe, Americas": "Zürich ñ", "Central Europe": "Łódź Žďár", "Cyrillic": "Москва", "Greek": "Αθήνα",
		"Turkish": "Iğdır", "Hebrew": "חיפה", "Arabic": "دبي", "Baltic": "Rīga", "Vietnamese": "Đông", "Thai": "ตาก",
		"Japanese": "緑茶", "Simplified Chinese": "广东", "Traditional Chinese": "臺北", "Korean": "서울", "Unicode": "𝄞 ü",
	}
	var word string
	for _, e := range encodings() {
		if e.region != "" {
			word = words[e.region]
		}
		name, _, _ := strings.Cut(e.names, " ")
		iconv := exec.Command("iconv", "-f", "utf-8", "-t", name)
		iconv.Stdin = strings.NewReader(word)
		encoded, err := iconv.Output()
		if err != nil {
			t.Logf("iconv lacks %s: %v", name, err)
			continue
		}
		if got, err := decode(string(encoded), name); got != word || word == "" || err != nil {
			t.Errorf("decode(%q, %q) = %q, %v, want %q", encoded, name, got, err, word)
		}
	}
}
