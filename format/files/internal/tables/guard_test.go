package tables_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/codec"
)

func TestTableGuard(t *testing.T) {
	const sheet = codec.ByteOrderMark + "'"
	// Each of these is longer than the head.
	pairs, words := strings.Repeat("a\tplain text\n", 30_000), strings.Repeat("plain text\n", 30_000)
	bars, notes := strings.Repeat("red|green\n", 30_000), strings.Repeat("\"two\n|lines\"\n", 30_000)
	for _, c := range []struct {
		name        string
		format      files.Format
		input, want string // want is empty if the table must not change
		misreading  string
	}{
		{name: "quotes inside cells", format: files.TSV, input: "n\ttext\nb\t12\" single\nc\t[\"\"]\n"},
		{name: "a path proves the escapes", format: files.TSV, input: "n\ttext\na\tC:\\\\temp\nb\t\"\nc\t\"\n"},
		{name: "a bar in a name", format: files.CSV, input: "n,a|b\n1,x\n2,y\n"},
		{name: "commas need only a hint", format: files.TSV, input: "size\n1,200\n3,400\n"},
		{name: "no rows", format: files.CSV, input: "a|b,c\n"},

		{
			name: "a join", format: files.TSV,
			input: "n\ttext\na\t\"open\nb\t12\"\" long\nc\tend\"\n",
			want:  "n\ttext\na\t\\x22open\nb\t12\"\" long\nc\tend\"\n",
		},
		{
			name: "a join that begins in the head", format: files.TSV,
			input: "n\ttext\na\t\"open\n" + pairs + "b\t1\"\"\nc\tend\"\n",
			want:  "n\ttext\na\t\\x22open\n" + pairs + "b\t1\"\"\nc\tend\"\n",
		},
		{
			name: "a join after the head", format: files.TSV,
			input: "n\ttext\n" + pairs + "a\t\"open\n" + pairs + "b\t\"\"\nc\tend\"\n",
			want:  "n\ttext\n" + pairs + "a\t\\x22open\n" + pairs + "b\t\"\"\nc\tend\"\n",
		},
		{
			name: "a stray quote makes the comma win", format: files.TSV,
			input: "n\ta,b\nk\t\"x,y\n",
			want:  "n\ta,b\nk\t\\x22x,y\n",
		},
		{
			name: "bars in one column", format: files.CSV,
			input: "tags\n" + bars + notes + bars,
			want:  strings.ReplaceAll("tags\n"+bars+notes+bars, "red|green", `"red|green"`),
		},
		{name: "bars in a sheet", format: files.Sheet, input: sheet + "tags\na|b\nc|d\n", want: sheet + "tags\n\"a|b\"\n\"c|d\"\n"},
		{
			name: "a late record that equals the header", format: files.CSV,
			input: "a|b\n" + bars + "\"a|b\"\n",
			want:  "\"a|b\"\n" + strings.ReplaceAll(bars, "red|green", `"red|green"`) + "a|b\n",
		},

		{name: "an escape in one column", format: files.TSV, input: "path\nC:\\\\temp\n", want: "path\nC:\\x5ctemp\n"},
		{name: "late quotes in one column", format: files.TSV, input: "song\n" + words + "\"Heroes\"\n", want: "song\n" + words + "\\x22Heroes\"\n"},

		{
			name: "one column that reads as two", format: files.TSV, input: "a,b\nx,y\n",
			misreading: "silently --separator tab --quotes backslash --header 1",
		},
		{name: "a border", format: files.TSV, input: "line\n--+--\n", misreading: "aloud "},
		{name: "the mark of a sheet", format: files.CSV, input: "'90s,n\nLow,1\n", misreading: "silently "},
		{name: "an empty row", format: files.CSV, input: "a,b\nx,y\n,\n", misreading: "aloud "},
	} {
		if c.want == "" {
			c.want = c.input
		}
		for _, size := range []int{4093, 1 << 20} {
			var out strings.Builder
			g := files.NewTableGuard(&out, c.format, 0, "")
			for part := range slices.Chunk([]byte(c.input), size) {
				if n, err := g.Write(part); n != len(part) || err != nil {
					t.Fatalf("%s: Write = %d, %v", c.name, n, err)
				}
			}
			if err := g.Close(); err != nil || out.String() != c.want {
				t.Errorf("%s, in parts of %d: wrote %.80q, %v, want %.80q", c.name, size, out.String(), err, c.want)
			}
			if got := showMisreading(g.Misreading()); got != c.misreading {
				t.Errorf("%s, in parts of %d: misread %q, want %q", c.name, size, got, c.misreading)
			}
		}
	}
}

func showMisreading(m *files.Misreading) string {
	if m == nil {
		return ""
	}
	manner := "aloud"
	if m.IsSilent {
		manner = "silently"
	}
	return fmt.Sprint(manner, " ", strings.Join(m.Flags, " "))
}
