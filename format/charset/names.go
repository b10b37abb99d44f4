package charset

import (
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
	"golang.org/x/text/encoding/unicode"
)

// A namedEncoding is a value of --encoding.
type namedEncoding struct {
	region   string // where it is used; empty if that is the region of the previous entry
	names    string // separated by spaces; only the first is listed
	encoding encoding.Encoding
}

// encodings returns the encodings in which spreadsheets and editors save. The most common one of a
// region comes first. Package htmlindex has such a table too, but costs every start 30 page faults.
//
// As in a browser, the name of a standard selects the superset of it that Windows writes.
func encodings() []namedEncoding {
	return []namedEncoding{
		{"Western Europe, Americas", "windows-1252 iso-8859-1 latin1", charmap.Windows1252},
		{"", "iso-8859-15 latin9", charmap.ISO8859_15},
		{"", "macintosh macroman", charmap.Macintosh},
		{"", "cp850 ibm850", charmap.CodePage850},
		{"", "cp437 ibm437", charmap.CodePage437},
		{"Central Europe", "windows-1250", charmap.Windows1250},
		{"", "iso-8859-2 latin2", charmap.ISO8859_2},
		{"Cyrillic", "windows-1251", charmap.Windows1251},
		{"", "koi8-r", charmap.KOI8R},
		{"", "cp866 ibm866", charmap.CodePage866},
		{"Greek", "windows-1253", charmap.Windows1253},
		{"Turkish", "windows-1254 iso-8859-9 latin5", charmap.Windows1254},
		{"Hebrew", "windows-1255", charmap.Windows1255},
		{"Arabic", "windows-1256", charmap.Windows1256},
		{"Baltic", "windows-1257", charmap.Windows1257},
		{"Vietnamese", "windows-1258", charmap.Windows1258},
		{"Thai", "windows-874 tis-620", charmap.Windows874},
		{"Japanese", "shift_jis sjis cp932 windows-31j", japanese.ShiftJIS},
		{"", "euc-jp", japanese.EUCJP},
		{"Simplified Chinese", "gbk gb18030 gb2312 cp936", simplifiedchinese.GB18030},
		{"Traditional Chinese", "big5 cp950", traditionalchinese.Big5},
		{"Korean", "euc-kr cp949", korean.EUCKR},
		{"Unicode", "utf-8 utf-8-sig ascii", encoding.Nop},
		{"", "utf-16le utf-16", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
		{"", "utf-16be", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
	}
}

// lookup returns the encoding with a name, or nil.
func lookup(name string) encoding.Encoding {
	if name == "" {
		return nil
	}
	name = normalize(name)
	for _, e := range encodings() {
		for known := range strings.FieldsSeq(e.names) {
			if normalize(known) == name {
				return e.encoding
			}
		}
	}
	return nil
}

// normalize makes the spellings of a name equal, such as Shift-JIS and shift_jis, or CP1252, WIN1252
// and windows-1252.
func normalize(name string) string {
	name = strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(name), "-", ""), "_", "")
	return strings.Replace(strings.Replace(name, "windows", "cp", 1), "win", "cp", 1)
}

// IsKnown reports whether name is an encoding, or Bytes.
func IsKnown(name string) bool { return name == Bytes || lookup(name) != nil }

// Regions returns the lines of a table that lists the names of the encodings by region.
func Regions() []string {
	const layout = "  %-25s %s"
	var lines []string
	for _, e := range encodings() {
		name, _, _ := strings.Cut(e.names, " ")
		if e.region == "" {
			lines[len(lines)-1] += " " + name
		} else {
			lines = append(lines, fmt.Sprintf(layout, e.region, name))
		}
	}
	return append(lines, fmt.Sprintf(layout, "binary data, not text", Bytes))
}
