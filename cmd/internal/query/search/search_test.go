package search

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"kvsh/cmd/internal/query/glob"
)

// A search that looks at its context finds what package regexp finds.
func TestSearchFindsTheSame(t *testing.T) {
	for _, expression := range []string{
		`b`, `abc`, `^b`, `^a`, `\Ab`, `b$`, `a$`, `\bb`, `\Bb`, `(?m)^b`, `(?i)B`, `a(b|c)+\b`, `é.`, `[^a]`, `x?`, `zz`, `(?s).b`, `b\b.`, `^abc`, `\xff`,
	} {
		re := regexp.MustCompile(expression)
		find := NewSearch(t.Context(), re)
		find.size = maxUncheckedSteps + 1 // as if each text were long
		for _, text := range []string{"a", "b", "\nb", "abc", " b ", "aé.b", "\xffb", "é", "b\xff", "aabcb", "éabc", "x abc", "b\nb"} {
			for _, text := range []string{text, "aaa" + text, text + "aaa", "éé" + text} {
				got := fmt.Sprint(find.Match([]byte(text)), find.FindIndex([]byte(text)))
				if want := fmt.Sprint(re.MatchString(text), re.FindStringIndex(text)); got != want {
					t.Errorf("%s in %q: %v, want %v", expression, text, got, want)
				}
			}
		}
	}
}

// A search that would take hours ends with its context.
func TestSearchEndsWithContext(t *testing.T) {
	long := slices.Repeat([]byte("a"), 4<<20)
	find := regexp.MustCompile(`((a?b?c?d?e?f?){300}x){3}b`)
	for name, search := range map[string]func(ctx context.Context){
		"Match":     func(ctx context.Context) { NewSearch(ctx, find).Match(long) },
		"FindIndex": func(ctx context.Context) { NewSearch(ctx, find).FindIndex(long) },
		"glob": func(ctx context.Context) {
			glob.Match(ctx, append([]byte("*"), append(long[:2<<20:2<<20], 'b')...), long)
		},
		"glob set": func(ctx context.Context) { glob.Match(ctx, fmt.Appendf(nil, "*[%s]b", long), long) },
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		ended := make(chan struct{})
		go func() { search(ctx); close(ended) }()
		select {
		case <-ended:
		case <-time.After(time.Minute):
			t.Errorf("%s goes on for a minute after its end", name)
		}
		cancel()
	}
}
