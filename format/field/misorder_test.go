package field

import "testing"

func TestMisorders(t *testing.T) {
	for want, texts := range map[bool][]string{
		true: {
			"1/10/2014", "05.03.2026", "5-Mar-2026", "5 March 2026", "Mar 5, 2026", "1/1/2013 9:00 PM", "9:30",
			"999,282", "1 200,50", "$50", "-$5.10", "50 €", "12%", "10.0.0", "v1.2", "^7.3.5", "1.2.3-beta",
			"2026-03-05 01:10 PM EST", "2026.03.05 01:10:30 p.m.", "Thu Mar  5 01:10:00 PM UTC 2026",
		},
		false: {"", "M", "Rope", "Mars 2", "May", "3fa4", "12 Monkeys", "09:30", "2026-03-05-notes", "2026-W10", "N/A", "$"},
	} {
		for _, text := range texts {
			if got := Misorders([]byte(text)); got != want {
				t.Errorf("Misorders(%q) = %v, want %v", text, got, want)
			}
		}
	}
}

func TestTextOrderAgainstDigits(t *testing.T) {
	for _, c := range []struct {
		value, operand string
		want           Caveat
	}{
		{"10:29", "9:00", TextOrder},
		{"8:15", "09:00", TextOrder},
		{"08:15 PM", "09:00", NoCaveat},
		{"08:15 PM EST", "09:00", TextOrder},
		{"20:15 EST", "09:00 PM", Incomparable},
		{"closed", "09:00", TextOrder},
		{"2a10", "2a9", TextOrder},
		{"01HQX3ZK8A5T2N7V9C4M6P0RWE", "01J00000000000000000000000", NoCaveat},
		{"dec05f26", "7fffffff", NoCaveat},
		{"123e4567-e89b-12d3-a456-426614174000", "8fbd67f9-6196-99cf-e198-8ad9f06c144a", NoCaveat},
		{"feb1a2c3", "dec05f26", NoCaveat},
		{"a1b2c3d", "7ffffff", TextOrder},
		{"a1b2c3d4e", "7fffffff", TextOrder},
		{"10.2.3.4", "9.20.3.4", TextOrder},
		{"01HQX3ZK8A5T2N7V9C4M6P0RWE", "01HRZ3NDEK", NoCaveat},
		{"1234567b", "7f000000", NoCaveat},
		{"7k2m9x4q", "50000zzz", NoCaveat},
		{"100000MB", "90000KiB", TextOrder},
		{"1000000B", "90000KiB", TextOrder},
		{"15June2026", "1March2025", TextOrder},
		{"15Dec2026", "1Sept2025", TextOrder},
		{"100hours", "9minutes", TextOrder},
		{"10h5m30s", "9h15m30s", TextOrder},
		{"10beta12", "9alpha12", TextOrder},
		{"Feb012026", "Dec052025", TextOrder},
		{"NA", "09:00", Incomparable},
		{"10:29", "09:00", NoCaveat},
		{"10:29:15", "09:00", NoCaveat},
		{"2026-W05", "2026-W11", NoCaveat},
		{"a10", "a9", NoCaveat},
		{"202412011230", "2024-01", Incomparable},
		{"1733056200000", "2024-01", NoCaveat},
	} {
		if _, got := NewOperand(c.operand, Bare).Compare(Value{Text, []byte(c.value)}); got != c.want {
			t.Errorf("comparing %s with %s has caveat %d, want %d", c.value, c.operand, got, c.want)
		}
	}
}

func TestWidthsDiffer(t *testing.T) {
	for want, pairs := range map[bool][][2]string{
		true:  {{"$9", "$10"}, {"1.9.0", "1.10.0"}, {"$5", "$1,200"}, {"-$5", "$3"}, {"9:30", "10:30"}},
		false: {{"$10.50", "$20"}, {"1.2.3", "1.9.0"}, {"NA", "$100"}, {"555-0100", "555-0199"}},
	} {
		for _, pair := range pairs {
			a, b := []byte(pair[0]), []byte(pair[1])
			if WidthsDiffer(a, b) != want || WidthsDiffer(b, a) != want {
				t.Errorf("WidthsDiffer(%q, %q) is not %v in both orders", a, b, want)
			}
		}
	}
}

func TestAlignment(t *testing.T) {
	for wantBroken, lists := range map[bool][][]string{
		false: {
			{"$10", "$25.50", "NA"},
			{"$2M", "$9M"},
			{"$2 K", "$9K"},
			{"1.2.3-alpha", "1.2.4-gamma"},
			{"12-345-AB", "13-777-CD"},
		},
		true: {
			{"$9", "$10"},
			{"$2M", "$9K"},
			{"1.5 GB", "2.5 MB"},
			{"-$10", "-$20"},
			{"($10)"},
			{"^1.2.0", "~1.1.0"},
			{"1.2.3-alpha.beta", "1.2.3.9", "1.2.3.10"},
		},
	} {
		for _, texts := range lists {
			var a Alignment
			for _, text := range texts {
				a.Add(Value{Text, []byte(text)})
			}
			if a.IsBroken != wantBroken {
				t.Errorf("IsBroken = %v for %q, want %v", a.IsBroken, texts, wantBroken)
			}
		}
	}
}
