package format

import (
	"bytes"
	"encoding/base64"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"kvsh/scripts/search"
	"kvsh/scripts/testenv"

	"github.com/clipperhouse/displaywidth"
)

var keyValue = []Column{{Name: "key", Kind: Bytes}, {Name: "value", Kind: Bytes}}

// writeRows writes pairs of keys and values and returns the output.
func writeRows(t *testing.T, o Options, pairs [][2][]byte) string {
	t.Helper()
	o.Now = testNow
	var out bytes.Buffer
	r := NewRows(&out, o, keyValue...)
	for _, p := range pairs {
		if err := r.Row(p[0], p[1]); err != nil {
			t.Fatalf("mode %v: Row(%q) = %v", o.Mode, p, err)
		}
	}
	if err := r.Close(); err != nil {
		t.Fatalf("mode %v: Close() = %v", o.Mode, err)
	}
	return out.String()
}

// randomPairs returns pairs with keys that are not empty. Some runs have only
// clean text, which decides the header of CSV.
func randomPairs(rnd *rand.Rand) [][2][]byte {
	pairs := make([][2][]byte, rnd.IntN(5)+1)
	clean := rnd.IntN(3) == 0
	for i := range pairs {
		for j := range pairs[i] {
			b := randomBytes(rnd, 60)
			if clean {
				b = []byte(strings.Map(func(r rune) rune {
					if r == '\r' || r == 0 {
						return '_'
					}
					return r
				}, strings.ToValidUTF8(string(b), "?")))
			}
			pairs[i][j] = b
		}
		pairs[i][0] = append(pairs[i][0], 'k')
	}
	return pairs
}

// What people and terminals see holds no control byte but the line feed, no
// escape sequence and no rune that reorders text, and keeps to the width.
func TestTerminalSafety(t *testing.T) {
	rnd := search.Rand(t)
	for range testenv.SizeFor(t, 100, 400) {
		pairs := randomPairs(rnd)
		for _, mode := range []Mode{Pretty} {
			for _, width := range []int{0, 48, 80} {
				out := writeRows(t, Options{Mode: mode, Width: width}, pairs)
				checkRowsSafe(t, mode, out, pairs)
				if width == 0 {
					continue
				}
				for line := range strings.Lines(out) {
					if w := displaywidth.String(strings.TrimSuffix(line, "\n")); w > width {
						t.Fatalf("mode %v: a line of %d columns, want at most %d: %q for %q", mode, w, width, line, pairs)
					}
				}
			}
		}
		var out bytes.Buffer
		if err := WriteValue(&out, Options{Mode: Pretty}, "k", pairs[0][1]); err != nil {
			t.Fatal(err)
		}
		checkSafe(t, pairs[0][1], out.String())
		env := [][2][]byte{{[]byte("K"), bytes.ReplaceAll(pairs[0][1], []byte{0}, nil)}}
		checkSafe(t, env[0][1], writeRows(t, Options{Mode: Env, Terminal: true}, env))
		for _, mode := range []Mode{JSONL, JSON, Kvsh, TSV} {
			checkRowsSafe(t, mode, writeRows(t, Options{Mode: mode}, pairs), pairs)
		}
	}
}

// checkRowsSafe is checkSafe for rows. In mode tsv there is one tab in a
// row, between key and value.
func checkRowsSafe(t *testing.T, mode Mode, out string, pairs [][2][]byte) {
	t.Helper()
	if mode == TSV {
		if got, want := strings.Count(out, "\t"), len(pairs); got != want {
			t.Fatalf("mode %v: %d tabs, want %d: %q", mode, got, want, out)
		}
		out = strings.ReplaceAll(out, "\t", " ")
	}
	checkSafe(t, pairs[0][1], out)
	if t.Failed() {
		t.Fatalf("mode %v of %q", mode, pairs)
	}
}

// Any bytes can be restored from the modes for programs.
func TestRowsLossless(t *testing.T) {
	readers := map[Mode]func(*testing.T, string) [][2][]byte{
		TSV: readTSVLines, JSONL: readJSONLines, JSON: readJSONArray, CSV: readCSVLines,
	}
	for mode, m := range modes {
		isForPrograms := m.shape == delimited || m.shape == objects
		if isForPrograms && readers[Mode(mode)] == nil {
			t.Errorf("readers has no entry for the mode %s", m.name)
		}
	}

	rnd := search.Rand(t)
	for range testenv.SizeFor(t, 250, 1000) {
		pairs := randomPairs(rnd)
		for mode, read := range readers {
			out := writeRows(t, Options{Mode: mode}, pairs)
			got := read(t, out)
			if len(got) != len(pairs) {
				t.Fatalf("mode %v: %d rows, want %d:\n%s", mode, len(got), len(pairs), out)
			}
			for i := range got {
				if !bytes.Equal(got[i][0], pairs[i][0]) || !bytes.Equal(got[i][1], pairs[i][1]) {
					t.Fatalf("mode %v: row %d = %q, want %q", mode, i, got[i], pairs[i])
				}
			}
		}
	}
}

func readTSVLines(t *testing.T, out string) (pairs [][2][]byte) {
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		// The escapes are those of literals, but quotes stand bare.
		quote := func(s string) string { return `"` + strings.ReplaceAll(s, `"`, `\"`) + `"` }
		pairs = append(pairs, [2][]byte{unquote(t, quote(key)), unquote(t, quote(value))})
	}
	return pairs
}

func readJSONLines(t *testing.T, out string) (pairs [][2][]byte) {
	return readJSONArray(t, "["+strings.ReplaceAll(strings.TrimSuffix(out, "\n"), "\n", ",")+"]")
}

func readJSONArray(t *testing.T, out string) (pairs [][2][]byte) {
	t.Helper()
	var rows []map[string]string
	if err := json.Unmarshal([]byte(out), &rows); err != nil {
		t.Fatalf("%v in %s", err, out)
	}
	for _, row := range rows {
		pairs = append(pairs, [2][]byte{plainOrBase64(t, row, "key"), plainOrBase64(t, row, "value")})
	}
	return pairs
}

func readCSVLines(t *testing.T, out string) (pairs [][2][]byte) {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	if err != nil {
		t.Fatalf("%v in %s", err, out)
	}
	for _, fields := range rows[1:] {
		row := map[string]string{}
		for i, name := range rows[0] {
			if fields[i] != "" || !strings.HasSuffix(name, "_b64") {
				row[name] = fields[i]
			}
		}
		pairs = append(pairs, [2][]byte{plainOrBase64(t, row, "key"), plainOrBase64(t, row, "value")})
	}
	return pairs
}

func plainOrBase64(t *testing.T, row map[string]string, name string) []byte {
	t.Helper()
	coded, ok := row[name+"_b64"]
	if !ok {
		return []byte(row[name])
	}
	if row[name] != "" {
		t.Errorf("%s and %s_b64 are both there: %q", name, name, row)
	}
	b, err := base64.StdEncoding.DecodeString(coded)
	if err != nil {
		t.Errorf("%s_b64: %v", name, err)
	}
	return b
}

// What mode env writes, sh reads back equal.
func TestEnvInShell(t *testing.T) {
	sh, err := exec.LookPath("sh")
	if err != nil {
		t.Skip("no sh")
	}
	value := "it's \"$HOME\" `x` \\ \n\t end"
	script := writeRows(t, Options{Mode: Env}, [][2][]byte{{[]byte("A_1"), []byte(value)}})
	out, err := exec.Command(sh, "-c", script+`printf %s "$A_1"`).Output()
	if err != nil || string(out) != value {
		t.Errorf("sh read %q, %v, want %q", out, err, value)
	}
}

// Rows that cannot be shown are refused with their error, those before them
// stand, and the output does not end as if it were whole.
func TestRowsRefuse(t *testing.T) {
	for _, c := range []struct {
		mode       Mode
		key, value any
		want       error
		out        string
	}{
		{NUL, "a", "x\x00y", ErrNUL, "ok\x00v\x00"},
		{Env, "a-b", "x", ErrEnvName, "ok='v'\n"},
		{Env, "1", "x", ErrEnvName, "ok='v'\n"},
		{Env, "BASH_ENV", "x", ErrEnvProgram, "ok='v'\n"},
		{Env, "a", "x\x00y", ErrNUL, "ok='v'\n"},
		{Env, "a", nil, ErrMode, "ok='v'\n"},
	} {
		var out bytes.Buffer
		r := NewRows(&out, Options{Mode: c.mode}, keyValue...)
		if err := r.Row("ok", "v"); err != nil {
			t.Fatal(err)
		}
		if err := r.Row(c.key, c.value); !errors.Is(err, c.want) {
			t.Errorf("mode %v: Row(%q, %q) = %v, want %v", c.mode, c.key, c.value, err, c.want)
		}
		if err := r.Row("more", "v"); !errors.Is(err, c.want) {
			t.Errorf("mode %v: Row after an error = %v, want %v", c.mode, err, c.want)
		}
		if err := r.Close(); !errors.Is(err, c.want) || out.String() != c.out {
			t.Errorf("mode %v: Close() = %v with %q, want %v with %q", c.mode, err, out.String(), c.want, c.out)
		}
	}
}

var errFull = errors.New("disk full")

type fullWriter struct{}

func (fullWriter) Write([]byte) (int, error) { return 0, errFull }

func TestRowsReportWriteErrors(t *testing.T) {
	for mode := Raw; mode <= Env; mode++ {
		r := NewRows(fullWriter{}, Options{Mode: mode}, keyValue...)
		_ = r.Row("a", "b")
		if err := r.Close(); !errors.Is(err, errFull) {
			t.Errorf("mode %v: Close() = %v, want %v", mode, err, errFull)
		}
	}
}

func TestNoRows(t *testing.T) {
	for mode, want := range map[Mode]string{
		Raw: "", Pretty: "", JSONL: "", JSON: "[]\n", CSV: "key,value\n", TSV: "", NUL: "", Kvsh: "",
	} {
		if got := writeRows(t, Options{Mode: mode}, nil); got != want {
			t.Errorf("no rows in mode %v = %q, want %q", mode, got, want)
		}
	}
}

// A row that comes after the sample is shown too: as raw bytes under a CSV header that
// was clean.
func TestRowsAfterSample(t *testing.T) {
	pairs := make([][2][]byte, sampleRows+1)
	for i := range pairs {
		pairs[i] = [2][]byte{[]byte("k"), []byte("v")}
	}
	pairs[sampleRows][1] = []byte("late\r\n\xff and long, and longer")
	if got := writeRows(t, Options{Mode: CSV}, pairs); !strings.HasSuffix(got, "k,v\nk,\"late\r\n\xff and long, and longer\"\n") {
		t.Errorf("csv ends in %q", got[len(got)-60:])
	}
	if got := writeRows(t, Options{Mode: Pretty, Width: 80}, pairs); !strings.HasSuffix(got, "k    v\nk    \"late\\r\\n\\xff and long, and longer\"\n") {
		t.Errorf("pretty ends in %q", got[len(got)-60:])
	}
}

// Flush shows the rows so far, and later rows go on under the same header.
func TestFlush(t *testing.T) {
	var out bytes.Buffer
	r := NewRows(&out, Options{Mode: Pretty}, keyValue...)
	for _, step := range []struct{ key, want string }{
		{"", ""},
		{"abc", "key  value\nabc  v\n"},
		{"abcdef", "key  value\nabc  v\nabcdef  v\n"},
	} {
		if step.key != "" {
			if err := r.Row(step.key, "v"); err != nil {
				t.Fatal(err)
			}
		}
		if err := r.Flush(); err != nil || out.String() != step.want {
			t.Errorf("after %q: Flush() = %v with %q, want %q", step.key, err, out.String(), step.want)
		}
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
}

func TestAutoMode(t *testing.T) {
	for _, c := range []struct {
		o    Options
		n    int
		want Mode
	}{
		{Options{}, 1, Raw},
		{Options{}, 2, TSV},
		{Options{Terminal: true}, 1, Pretty},
		{Options{Mode: Raw, Terminal: true}, 2, Raw},
	} {
		if got := c.o.resolve(c.n); got != c.want {
			t.Errorf("%+v with %d columns is %v, want %v", c.o, c.n, got, c.want)
		}
	}
	for i, name := range ModeNames() {
		if m, err := ParseMode(name); err != nil || m != Mode(i) || m.String() != name {
			t.Errorf("ParseMode(%q) = %v, %v, want %d", name, m, err, i)
		}
	}
	if _, err := ParseMode("xml"); !errors.Is(err, ErrMode) {
		t.Errorf("ParseMode(xml) = %v, want ErrMode", err)
	}
}

func BenchmarkRows(b *testing.B) {
	for _, mode := range []Mode{Raw, TSV, JSONL, CSV, Pretty} {
		b.Run(mode.String(), func(b *testing.B) {
			r := NewRows(io.Discard, Options{Mode: mode, Width: 100}, keyValue...)
			value := bytes.Repeat([]byte("v"), 100)
			b.ReportAllocs()
			for b.Loop() {
				if err := r.Row("user:000000000001", value); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// A row takes one line of the terminal, whatever its cells: keys and values are shortened
// and columns are left out. A name that people copy is never shortened.
func TestRowFitsOnOneLine(t *testing.T) {
	rnd := search.Rand(t)
	for range testenv.SizeFor(t, 15, 60) {
		width := 16 + rnd.IntN(120)
		cols := []Column{{Name: "key", Kind: Bytes}}
		for i := range rnd.IntN(8) {
			cols = append(cols, Column{Name: fmt.Sprint("column", i), Kind: []Kind{Bytes, Text, Int, Size, Time}[rnd.IntN(5)]})
		}
		var out strings.Builder
		wasCut := false
		r := NewRows(&out, Options{Mode: Pretty, Width: width, Now: testNow, Closed: func(t Tally) { wasCut = t.Omissions() != "" }}, cols...)
		rows := 1 + rnd.IntN(2*sampleRows)
		for range rows {
			row := make([]any, len(cols))
			for i, c := range cols {
				row[i] = map[Kind]any{Bytes: randomBytes(rnd, 200), Text: "text", Int: rnd.IntN(1 << 40), Size: 5, Time: testNow}[c.Kind]
			}
			if err := r.Row(row...); err != nil {
				t.Fatal(err)
			}
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		lines := strings.Count(out.String(), "\n")
		if len(cols) > 1 {
			lines -= strings.Count("\n"+out.String(), "\nkey") // the names of the columns
			lines -= len(regexp.MustCompile(`(?m)^\d of \d columns;`).FindAllString(out.String(), -1))
		}
		if lines > rows {
			t.Fatalf("%d lines for %d rows of %d columns at width %d", lines, rows, len(cols), width)
		}
		for line := range strings.Lines(out.String()) {
			if w := displaywidth.String(strings.TrimSuffix(line, "\n")); w > width {
				t.Fatalf("a line of %d columns at width %d: %q", w, width, line)
			}
		}
		if strings.Contains(out.String(), "…") && !wasCut {
			t.Fatalf("nothing says that rows were shortened:\n%s", out.String())
		}
	}
}

// What grep found can be seen, also far along a line, and so can the difference of versions.
func TestMarkIsSeen(t *testing.T) {
	re := regexp.MustCompile("needle")
	line := strings.Repeat("é", 500) + "needle" + strings.Repeat("x", 500)
	var out strings.Builder
	r := NewRows(&out, Options{Mode: Pretty, Width: 60, Color: true}, Column{Name: "key", Kind: Bytes}, Column{Name: "text", Kind: Bytes, Mark: re})
	if err := errors.Join(r.Row("k", line), r.Close()); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), matchColor+"needle"+resetColor) {
		t.Errorf("the match is not marked:\n%s", out.String())
	}
	out.Reset()
	r = NewRows(&out, Options{Mode: Pretty, Width: 60}, Column{Name: "rev", Kind: Int}, Column{Name: "value", Kind: Bytes, Versions: true})
	if err := errors.Join(r.Row(2, line), r.Row(1, strings.Replace(line, "n", "b", 1)), r.Close()); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "needle") || !strings.Contains(out.String(), "beedle") {
		t.Errorf("two versions look alike:\n%s", out.String())
	}
}
