package manifest

import (
	"fmt"
	"strings"
	"time"

	"kvsh/engine"
)

// settingErased is a setting in MANIFEST that users do not see. It has a line for each engine.Erasure. Older releases keep
// it as it is, but do not add to it.
const (
	settingErased = "erased"
	erasureFormat = "%q %q %d %d %d\n"
)

// Erasures returns what forget has erased of the kept history.
func (m *Manifest) Erasures() (all []engine.Erasure) {
	for line := range strings.Lines(m.Setting(settingErased, "")) {
		var e engine.Erasure
		if _, err := fmt.Sscanf(line, erasureFormat, &e.Family, &e.Key, &e.First, &e.Last, &e.End); err == nil {
			all = append(all, e)
		}
	}
	return all
}

// SetErasures records erasures. It leaves out those that end before the kept history.
func (m *Manifest) SetErasures(all []engine.Erasure) {
	var text []byte
	for _, e := range all {
		if e.End > m.FirstReadable() {
			text = fmt.Appendf(text, erasureFormat, e.Family, e.Key, e.First, e.Last, e.End)
		}
	}
	m.Set(settingErased, string(text))
}

// MayBeRewrittenSince reports whether the database may have been replaced by a copy after t, as forget does. Releases up to
// 0.4.0 leave no other trace of a forget.
func (m *Manifest) MayBeRewrittenSince(t time.Time) bool {
	hasPredecessor := strings.Contains(m.Setting(settingPlace, ""), " ")
	return t.Before(m.Ident.Created) || hasPredecessor && t.Before(m.RebuiltBefore())
}
