package cmd

import (
	"context"

	"kvsh/cmd/internal/session"
	"kvsh/engine/local"
	"kvsh/engine/setting"
	"kvsh/format"
)

// Unconfirmed history is older than history.keep by the clock, but compact leaves it until writes have confirmed the time.
// With --keep, compact trusts the clock.
type unconfirmedHistory struct {
	bytes int64
	keep  string // history.keep, as a value for --keep
}

// findUnconfirmed estimates the unconfirmed history. It is only for advice, so it finds none if there is an error.
func findUnconfirmed(ctx context.Context, db *local.DB) unconfirmedHistory {
	settings, err := db.Settings(ctx)
	if err != nil {
		return unconfirmedHistory{}
	}
	text := setting.DefaultKeep
	for _, set := range settings {
		if set.Name == setting.Keep {
			text = set.Value
		}
	}
	keep, err := setting.ParseKeep(text)
	if err != nil || keep == 0 || keep == setting.Forever {
		return unconfirmedHistory{}
	}
	trusting, err := db.Reclaimable(ctx, local.CompactOptions{Keep: &keep})
	if err != nil || trusting <= 0 {
		return unconfirmedHistory{}
	}
	guarded, err := db.Reclaimable(ctx, local.CompactOptions{})
	if err != nil {
		return unconfirmedHistory{}
	}
	return unconfirmedHistory{trusting - max(guarded, 0), text}
}

// explain says why the history stays. The command that removes it must follow.
func (u unconfirmedHistory) explain() string {
	return "about " + format.HumanSize(u.bytes) + " is older than " + u.keep +
		", but stays until two writes a day apart confirm the time; if the clock is right, remove it now"
}

// command returns the command that removes the history.
func (u unconfirmedHistory) command() []string { return []string{"compact", "--keep", u.keep} }

// adviseOfUnconfirmed tells of the unconfirmed history if there is more of it than compact has freed.
func adviseOfUnconfirmed(ctx context.Context, s *session.Session, db *local.DB, freed int64) {
	if s.Settings.Quiet {
		return
	}
	if u := findUnconfirmed(ctx, db); u.bytes > max(freed, 0) {
		s.NoteWithCommands(u.explain()+":", s.AsTyped(u.command()...))
	}
}
