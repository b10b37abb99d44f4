package cmdline

import "testing"

func TestUsage(t *testing.T) {
	register(t, asWritten)
	tests := []struct {
		command string
		given   int
		want    string
	}{
		{"stow", 0, "KEY VALUE"},
		{"stow", 1, "VALUE"},
		{"stow", 2, ""},
		{"bump", 0, "KEY [N]"},
		{"zap", 3, "KEY…"},
		{"pairs", 0, "KEY VALUE [KEY VALUE]…"},
		{"pairs", 1, "VALUE…"},
		{"hold", 0, "KEY -- CMD…"},
		{"await", 1, "[-- CMD…]"},
	}
	for _, tt := range tests {
		if got := Lookup(tt.command).Usage(tt.given); got != tt.want {
			t.Errorf("%s: Usage(%d) = %q, want %q", tt.command, tt.given, got, tt.want)
		}
	}
}

func TestOperand(t *testing.T) {
	register(t, asWritten)
	tests := []struct {
		command string
		i       int
		want    Kind
	}{
		{"stow", 0, Key},
		{"stow", 1, Value},
		{"stow", 2, Word},
		{"zap", 5, KeyOrGlob},
		{"pairs", 2, Key},
		{"pairs", 3, Value},
		{"box", 0, Word},
	}
	for _, tt := range tests {
		if got := Lookup(tt.command).Operand(tt.i).Kind; got != tt.want {
			t.Errorf("%s: Operand(%d).Kind = %v, want %v", tt.command, tt.i, got, tt.want)
		}
	}
}
