package files_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
	"kvsh/scripts/search"
)

// A trickle delivers one piece of an input for each read, and counts the pieces.
type trickle struct {
	pieces    []string
	delivered int
}

func (t *trickle) Read(p []byte) (int, error) {
	if t.delivered == len(t.pieces) {
		return 0, io.EOF
	}
	piece := &t.pieces[t.delivered]
	n := copy(p, *piece)
	*piece = (*piece)[n:]
	if *piece == "" {
		t.delivered++
	}
	return n, nil
}

func TestLiveRecordIsYieldedBeforeTheNextRead(t *testing.T) {
	large := strings.Repeat("x", 700_000)
	for _, test := range []struct {
		key    string
		number bool
		pieces []string
	}{
		{pieces: []string{`{"key":"a","value":"1"}` + "\n", `{"key":"b","value":"2"}` + "\n"}},
		{key: "id", pieces: []string{"\n" + `{"id":"a"}` + "\r\n" + `{"id":`, `"b"}` + "\r\n", `{"id":"c"}` + "\r\n"}},
		{key: "id", pieces: []string{"\ufeff" + `{"id":"a","v":"` + large + `"}` + "\n", `{"id":"b","v":"` + large + `"}` + "\n", `{"id":"c"}` + "\n"}},
		{key: "id", pieces: []string{"{\n \"id\": \"a\"\n}\n", "{\n \"id\": \"b\"\n}\n"}},
		{pieces: []string{"{\n \"key\": \"a\",\n \"value\": 1\n}\n", "{\n \"key\": \"b\",\n \"value\": 2\n}\n"}},
		{number: true, pieces: []string{`{"n":1}` + "\n", `{"n":2}` + "\n"}},
	} {
		first := test.pieces[0]
		in := &trickle{pieces: test.pieces}
		m, err := files.NewImporter(in, files.ImportOptions{Format: files.JSONL, IsLive: true, Key: test.key, Number: test.number})
		if err != nil {
			t.Fatalf("NewImporter(%.40q) = %v", first, err)
		}

		count := 0
		for _, err := range m.Records() {
			count++
			if err != nil || in.delivered != count {
				t.Errorf("%.40q: record %d came after %d pieces, with the error %v", first, count, in.delivered, err)
			}
		}
		if count != len(test.pieces) {
			t.Errorf("%.40q has %d records, want %d", first, count, len(test.pieces))
		}
	}
}

func TestLiveRefusalDoesNotWait(t *testing.T) {
	// The number says how many lines, from the bad one on, it takes to be sure.
	for bad, needed := range map[string]int{`{"name":"b"}`: 1, `oops`: 1, `{"id":"b","m":"cut`: 1, `{"id":"b",`: 2, `{"id":"b","m":[1`: 2} {
		good := `{"id":"a"}` + "\n"
		in := &trickle{pieces: []string{good, bad + "\n", good, good, good}}
		records, err := filetest.Imported(t, in, files.ImportOptions{Format: files.JSONL, IsLive: true, Key: "id"})
		if len(records) != 1 || err == nil || in.delivered != 1+needed {
			t.Errorf("with %s, the import reads %d lines and gives %d records and %v, want %d, 1 and an error",
				bad, in.delivered, len(records), err, 1+needed)
		}
	}
}

// The few lines that have arrived cannot show that a field is unique.
func TestLiveRefusalSuggestsNumbersFirst(t *testing.T) {
	line := `{"id":1}` + "\n"
	in := &trickle{pieces: []string{line + `{"id":2}` + "\n", line}}
	_, err := filetest.Imported(t, in, files.ImportOptions{Format: files.JSONL, IsLive: true})
	if got, want := filetest.Ways(err), "--number | --key id"; got != want {
		t.Errorf("the import suggests %q, want %q", got, want)
	}
}

// However a live input is divided, it gives the records and the error that it gives as a file.
func TestPausesChangeNoRecord(t *testing.T) {
	const lines = `{"key":"a","value":"1"}` + "\n" + `{"key":"b","value":{"n":[12345]}}` + "\n"
	var compressed bytes.Buffer
	z := gzip.NewWriter(&compressed)
	if _, err := io.WriteString(z, lines); errors.Join(err, z.Close()) != nil {
		t.Fatal("cannot compress")
	}

	search.Rounds(t, 40, func(t *testing.T, r *rand.Rand) {
		export := string(filetest.Exported(t, files.JSONL, filetest.RandomRecords(r, files.JSONL, 3)))
		inputs := []string{
			lines, export, compressed.String(), filetest.Wide(lines), filetest.Wide("\n" + lines), "\xff\xfe" + filetest.Wide(lines),
			strings.ReplaceAll(lines, "\n", "\r"), strings.ReplaceAll(lines, "\n", "\r\r\n"),
			strings.TrimSuffix(export, "\n"), strings.ReplaceAll(export, `,"count"`, ",\n\"count\""),
			"```json\n" + lines + "```\n", lines + "``\n", lines + `{"key":`, lines + "oops\n", lines + `{"key":"cut` + "\n" + lines, `{"key":"c",` + "\n" + lines,
			"", " \n",
			`{"host":"db","port":5432}` + "\n", `{"host":"db"}` + "\n\n" + `{"host":"web"}` + "\n",
			"[\n" + strings.ReplaceAll(lines, "}\n", "},\n") + "\n12345\n]\n", "SQLite format 3\x00\n",
		}
		options := []files.ImportOptions{{}, {Key: "key"}, {Number: true}, {Encoding: "cp437"}}[r.IntN(4)]
		options.Format = files.JSONL

		for _, input := range inputs {
			outcome := func(in io.Reader, isLive bool) string {
				options.IsLive = isLive
				records, err := filetest.Imported(t, in, options)
				if bad, ok := errors.AsType[*files.InputError](err); ok {
					return fmt.Sprint(filetest.Show(records), " line ", bad.Line, ": ", bad.Reason)
				}
				return filetest.Show(records)
			}

			var pieces []string
			for rest := input; rest != ""; {
				n := 1 + r.IntN(min(len(rest), 1<<r.IntN(8)))
				pieces, rest = append(pieces, rest[:n]), rest[n:]
			}
			shown := fmt.Sprintf("%q", pieces)
			if got, want := outcome(&trickle{pieces: pieces}, true), outcome(strings.NewReader(input), false); got != want {
				t.Errorf("the import of %s with %+v = %q, want %q", shown, options, got, want)
			}
		}
	})
}
