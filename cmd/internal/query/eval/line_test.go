package eval

import "testing"

func TestFinalNewlineDoesNotChangeTheSelection(t *testing.T) {
	operands := []string{"up", "UP", "3", "03", ".5", "v1.2", "2026", "2026-03-05", "NA", "$5", "*p", `"up"`}
	operators := []string{
		"=", "!=", "<", "<=", ">", ">=", " in x,", " not in a,b,c,d,e,f,g,h,",
		" between 0 and ", " not between a and ",
	}
	conditions := []string{"value like '%p'", "value not like 'up'", "value ilike 'Up'", "value<now()"}
	for _, operator := range operators {
		for _, operand := range operands {
			conditions = append(conditions, "value"+operator+operand)
		}
	}

	for _, condition := range conditions {
		m := NewMachine(parse(t, condition))
		for _, line := range operands {
			want := m.Selects(t.Context(), "k", []byte(line))
			for _, value := range []string{line + "\n", line + "\r\n"} {
				if got := m.Selects(t.Context(), "k", []byte(value)); got != want {
					t.Errorf("%s selects %q = %v, want %v", condition, value, got, want)
				}
			}
		}
	}
}

func TestNewlinesThatCount(t *testing.T) {
	for _, c := range []struct {
		condition, value string
		want             bool
	}{
		{"value=up?", "up\n", true},
		{"value!=\"up\n\"", "up\n", false},
		{"value<\"up\n\"", "up\n", false},
		{"value=null", "\n", false},
		{"value=null", "\r\n", false},
		{"value=*up", "a\nup\n", false},
		{"value=up", `{"value":"up\n"}`, false},
		{"key=k", "up", false},
	} {
		if got := NewMachine(parse(t, c.condition)).Selects(t.Context(), "k\n", []byte(c.value)); got != c.want {
			t.Errorf("%q selects %q = %v, want %v", c.condition, c.value, got, c.want)
		}
	}
}
