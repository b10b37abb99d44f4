package format

import (
	"fmt"
	"strings"
	"testing"

	"kvsh/format/field"
)

func TestReportInEveryShape(t *testing.T) {
	report := struct {
		Path  string   `json:"path"`
		Keys  int      `json:"keys"`
		Notes []string `json:"notes"`
	}{"a,b.kv", 2, []string{"x"}}
	for mode, want := range map[Mode]string{
		Auto:     "text\n",
		Pretty:   "text\n",
		JSON:     `{"path":"a,b.kv","keys":2,"notes":["x"]}` + "\n",
		CSV:      "name,value\npath,\"a,b.kv\"\nkeys,2\nnotes,\"[\"\"x\"\"]\"\n",
		Vertical: "path   a,b.kv\nkeys   2\nnotes  [\"x\"]\n",
	} {
		var out strings.Builder
		err := WriteReport(&out, Options{Mode: mode}, report, func() error {
			_, err := out.WriteString("text\n")
			return err
		})
		if err != nil || out.String() != want {
			t.Errorf("WriteReport in mode %v = %q, %v, want %q", mode, out.String(), err, want)
		}
	}
}

// A report can hold any text, such as the path of a database.
func TestReportEscapesControls(t *testing.T) {
	report := map[string]string{"path": "a\u009b\u202e.kv"}
	want := `{"path":"a\u009b\u202e.kv"}` + "\n"
	var out strings.Builder
	if err := WriteReport(&out, Options{Mode: JSON}, report, nil); err != nil || out.String() != want {
		t.Errorf("WriteReport = %q, %v, want %q", out.String(), err, want)
	}
}

// At any width, the columns in the header and those that are reported as hidden add up to all of them.
func TestHiddenColumnsAreCounted(t *testing.T) {
	for _, n := range []int{2, 8, 40, 5000} {
		var columns []Column
		var cells []any
		for i := range n {
			columns = append(columns, Column{Name: fmt.Sprint("c", i), Kind: Field})
			cells = append(cells, field.Value{Kind: field.Text, Raw: []byte(strings.Repeat("x", 1+i*7%40))})
		}
		cells[n-1] = nil
		for _, mode := range []Mode{Pretty, Table} {
			for _, width := range []int{20, 80, 200} {
				var out strings.Builder
				var tally Tally
				o := Options{Mode: mode, Terminal: true, Width: width, Closed: func(t Tally) { tally = t }}
				if err := WriteRow(&out, o, columns, cells...); err != nil {
					t.Fatal(err)
				}
				shown := strings.Count(out.String(), "c")
				if tally.Rows != 1 || tally.Columns != n || tally.HiddenColumns != n-shown {
					t.Errorf("%d of %d columns in mode %v at width %d: tally %+v", shown, n, mode, width, tally)
				}
			}
		}
	}
}

// The name of a field can be a whole question of a survey.
func TestLongHeadingsFit(t *testing.T) {
	columns := []Column{{Name: "key", Kind: Bytes}, {Name: strings.Repeat("why? ", 60), Kind: Field}}
	for _, mode := range []Mode{Pretty, Table} {
		var out strings.Builder
		var tally Tally
		o := Options{Mode: mode, Terminal: true, Width: 40, Closed: func(t Tally) { tally = t }}
		if err := WriteRow(&out, o, columns, "k", nil); err != nil {
			t.Fatal(err)
		}
		if err := WriteRow(&out, o, columns, "k", field.Value{Kind: field.Text, Raw: []byte("yes")}); err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(out.String(), "\n") {
			if Width(line) > o.Width || !tally.Shortened {
				t.Errorf("mode %v writes %q at width %d, with tally %+v", mode, line, o.Width, tally)
			}
		}
	}
}
