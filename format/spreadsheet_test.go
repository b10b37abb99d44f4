package format

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func TestIsFormula(t *testing.T) {
	for want, texts := range map[bool][]string{
		true: {
			"=1", "@A1", "-A1", "-2+3+SUM(A1)", "+1+1", "-2*A1", "-2^2", `-1&"x"`, "-1 + 2", "-1e3+1",
			"-5%*2", "-2-3+4", "-2-A1", "-2/$B$2", "-2 - sum(A1)", "-2-cmd|x", "-1:1+cmd|x", "-2\t+SUM(A1)",
		},
		false: {
			"", "-", "2+3", "-5", "-1e+06", "-1.5E-3", "-1,200.50", "-12%", "-9.8 m/s^2", "-3 W/m2", "-5+/-2",
			"+02:00", "-33.9,+18.4", "+1(555)555-0100", "+49 30/5550100", "+1-555-555-0100x12",
			"+1 555 0100 (home)", "+1-800-EXAMPLE", "+15555550100 +15555550101", "-3 dB(A)",
		},
	} {
		for _, text := range texts {
			if got := IsFormula([]byte(text)); got != want {
				t.Errorf("IsFormula(%q) = %v, want %v", text, got, want)
			}
		}
	}
}

func TestSheetMarks(t *testing.T) {
	for want, texts := range map[bool][]string{
		true: {
			"007", "+7", "-0", "-07", "-", "--1", " 7", "7 ", "1.5", "1,5", "1e3", "123456789012", "-123456789012", "٣",
			"Mar 1", "Monday, March 2, 2026", "Mo., 2. März", "مارس ٢", "A1", "12:30", "Mar 1 12:30", "=1+1", "'x",
			"true", "False", "wahr", "Falsch", "epätosi", "yanlış", "Истина",
		},
		false: {"", "0", "7", "-7", "35574", "99999999999", "-99999999999", "Ada", "März", "truer", "a, b", "user:1"},
	} {
		for _, text := range texts {
			if got := needsMark([]byte(text)); got != want {
				t.Errorf("needsMark(%q) = %v, want %v", text, got, want)
			}
		}
	}
}

func TestSheetName(t *testing.T) {
	for written, want := range map[string]string{
		// Release 2.0.0 writes these names.
		"'2026": "2026", "'-1": "-1", "'Mar 1": "Mar 1", "'true": "true", "''x": "'x", "sales q1": "sales q1", "wahr": "wahr",

		"'sales q1": "sales q1", "'wahr": "wahr", "'tis": "'tis",
	} {
		if got := SheetName(written, false); got != want {
			t.Errorf("SheetName(%q) = %q, want %q", written, got, want)
		}
	}
}

// A long cell is refused by the call that adds its row, both within the sample and after it.
func TestLongSheetCell(t *testing.T) {
	for _, c := range []struct {
		part    string
		longest int
	}{{"a", 32766}, {"7", 32766}, {`"`, 32766}, {"日", 32766}, {"😀", 16383}, {"\xff", 24573}, {"\x00", 24573}} {
		for _, rowsBefore := range []int{0, sampleRows} {
			rows := NewRows(io.Discard, Options{Mode: CSV, CRLF: true, Sheet: true}, Column{Name: "value"})
			rows.Expect("\xff")
			for range rowsBefore {
				_ = rows.Row("short") // The next call returns any error.
			}

			longest := strings.Repeat(c.part, c.longest)
			if err := rows.Row(longest); err != nil {
				t.Errorf("Row of %d times %q = %v, want nil", c.longest, c.part, err)
			}
			if encoded := rows.Encoder().Append(nil, longest+c.part); len(encoded) > 0 {
				t.Errorf("Append of %d times %q encodes the row, want nothing", c.longest+1, c.part)
			}
			if err := rows.Row(longest + c.part); !errors.Is(err, ErrLongCell) {
				t.Errorf("Row of %d times %q = %v, want ErrLongCell", c.longest+1, c.part, err)
			}
		}
	}
}
