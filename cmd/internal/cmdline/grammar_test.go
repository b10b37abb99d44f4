package cmdline

import (
	"strings"
	"testing"
)

var flagsFirstTests = []lineTest{
	{"peek k -q", "peek k -q"}, // it has no literal operands
	{"stow k v --ttl 5m", "stow --ttl 5m k v"},
	{"stow k --ttl 5m v", "stow --ttl 5m k v"},
	{"-d a.kv st k v -q", "-d a.kv st -q k v"},
	{"stow k -q", "stow k -q"},
	{"stow k --ttl --if-absent", "stow --if-absent k --ttl"},
	{"stow k --file f", "stow --file f k"},
	{"stow k --", "stow k --"},
	{"stow k -- -q", "stow -- k -q"},
	{"stow k v --ttl", "stow --ttl"}, // the flag must not take k as its value
	{"bump k -5 -q", "bump -q k -5"},
	{"bump k -q", "bump -q k"},
	{"pairs a -q b 2", "pairs a -q b 2"},
	{"pairs a 1 -q b 2", "pairs -q a 1 b 2"},
	{"pairs a -q 1", "pairs -q a 1"},
}

func TestFlagsFirst(t *testing.T) {
	checkLines(t, "FlagsFirst", flagsFirstTests, func(line string) string {
		return strings.Join(FlagsFirst(newRoot(), split(line)), " ")
	})
}
