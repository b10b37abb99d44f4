package manifest

import "testing"

// FuzzGapless checks that no text vouches for two copies, and that a value can be written back.
func FuzzGapless(f *testing.F) {
	for _, text := range []string{"", "a1 7", "a1 -7", "a1", "a3 7", "a1 18446744073709551616"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		m := Manifest{Ident: Identity{Copy: 0xa1}, Settings: []Setting{{settingGapless, text}}}
		other := m
		other.Ident.Copy = 0xa3
		upTo := m.Gapless()
		if upTo != 0 && other.Gapless() != 0 {
			t.Errorf("%q is valid in two copies", text)
		}
		m.SetGapless(upTo)
		if got := m.Gapless(); got != upTo {
			t.Errorf("Gapless after SetGapless(%d) = %d", upTo, got)
		}
	})
}
