package notice

import (
	"strings"
	"testing"
)

func TestReaches(t *testing.T) {
	audiences := []Audience{{}, {Terminal: true}, {Terminal: true, Redirected: true}, {Quiet: true}, {Quiet: true, Terminal: true}}
	for level, want := range map[Level]string{
		LevelNote:  "yyy--",
		LevelTip:   "-y---",
		LevelAlert: "yyyyy",
	} {
		for i, a := range audiences {
			if got := level.Reaches(a); got != (want[i] == 'y') {
				t.Errorf("Level(%d).Reaches(%+v) = %v", level, a, got)
			}
		}
	}
}

func TestFormat(t *testing.T) {
	escape := strings.NewReplacer("\n", `\n`).Replace
	spell := func(c Command) string { return strings.Join(c.Words, " ") }
	for _, c := range []struct {
		notice Notice
		want   string
	}{
		{Note("a\nb"), `a\nb`},
		{Notice{Text: "a\nb", Styled: true}, "a\nb"},
		{Alert("lost"), "lost"},
		{Warning("lost"), "warning: lost"},
		{Hint("try", "undo", "k"), "try:\n      undo k"},
		{Tip("try", Run("redo"), Run("undo")), "try:\n      redo\n      undo"},
		{Note("try", Run()), "try"},
		{Note("try", Run("redo"), Run("undo").WithLabel("or"), Run().WithLabel("or wait")), "try:\n      redo\nor:\n      undo\nor wait"},
	} {
		if got := c.notice.Format(escape, spell); got != c.want {
			t.Errorf("%+v.Format() = %q, want %q", c.notice, got, c.want)
		}
	}
}
