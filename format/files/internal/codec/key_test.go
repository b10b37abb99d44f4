package codec

import "testing"

func TestJoinKeyKeepsDifferentCellsApart(t *testing.T) {
	cells := []string{"", "a", ":", `\`, `\:`, `:\`, `\\`, "a:", ":a"}
	joined := map[string][2]string{}
	for _, first := range cells {
		for _, second := range cells {
			key := string(JoinKey(nil, [][]byte{[]byte(first), []byte(second)}))
			if other, ok := joined[key]; ok {
				t.Errorf("JoinKey(%q, %q) = %q, as for %q", first, second, key, other)
			}
			joined[key] = [2]string{first, second}
		}
	}
}
