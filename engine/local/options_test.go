package local

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/log"
)

// OnNotice gets each notice with its kind, and Notice gets the same texts.
func TestNoticesHaveKinds(t *testing.T) {
	var (
		kinds            []engine.NoticeKind
		texts, onlyTexts []string
	)
	o := Options{
		Notice:   func(text string) { onlyTexts = append(onlyTexts, text) },
		OnNotice: func(n engine.Notice) { kinds, texts = append(kinds, n.Kind), append(texts, n.Text) },
	}
	path := filepath.Join(fixture.Dir(t), "a.kv")
	write := func() {
		db := openTest(t, path, o)
		if err := fixture.Set(t.Context(), db, "a"); err != nil {
			t.Fatal(err)
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
	write()
	segment := filepath.Join(path, log.Dir, log.SegmentName(1))
	data, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(segment, append(data, "torn"...), 0o600); err != nil {
		t.Fatal(err)
	}
	write()
	if want := []engine.NoticeKind{engine.NoticeCreated, engine.NoticeQuarantined}; !slices.Equal(kinds, want) {
		t.Errorf("OnNotice got %q with the kinds %v, want %v", texts, kinds, want)
	}
	if !slices.Equal(onlyTexts, texts) {
		t.Errorf("Notice got %q, want %q", onlyTexts, texts)
	}
}
