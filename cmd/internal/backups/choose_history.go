package backups

import (
	"slices"

	"kvsh/engine/backup"
)

// A snapshot that was saved with --history also holds the states before its own. After restore has
// chosen a snapshot (choose.go), this file looks for such snapshots on either side of it. An older
// one is worth a hint if the chosen snapshot has no history. A newer one may have the exact state
// at --at.
//
// For example, if the directory has snapshots of the revisions 10 and 20, --at 15 chooses the
// first. nextWithHistory finds the second, provided that its history reaches back to revision 15.

// olderWithHistory returns the path of the newest snapshot with history that precedes chosen in its
// series. It returns "" if there is none, or if chosen has history itself.
func (o *Request) olderWithHistory(chosen Backup, all []Backup) string {
	if HasHistory(chosen.Info) {
		return ""
	}
	candidates := allSeries(all)
	if o.Latest {
		candidates = []Series{latestSavedFirst(o.filesNamedAfterDatabase(all))}
	}

	for _, series := range candidates {
		i := series.index(&chosen)
		if i < 0 {
			continue
		}
		for _, older := range series[i+1:] {
			if HasHistory(older.Info) {
				return older.Path
			}
		}
	}
	return ""
}

// nextWithHistory returns the first snapshot after --at, if the candidates form a single series and
// the history of that snapshot reaches back to --at. Otherwise it returns the zero Backup.
//
// isOldest means that no candidate, readable or not, can have a state up to --at. The history of
// next is then the only way to restore that state.
func (o *Request) nextWithHistory(f choiceInput) (next Backup, isOldest bool) {
	if o.At.IsNow() {
		return Backup{}, false
	}
	candidates, seriesProblem := o.candidates(f)
	if o.Latest {
		candidates, seriesProblem = o.filesNamedAfterDatabase(f.all), nil
	}
	series := allSeries(candidates)
	if seriesProblem != nil || len(series) != 1 {
		return Backup{}, false
	}

	// Only the first snapshot after --at will do. A later one may follow a restore, and so have a
	// different past.
	tooNew := filter(latestSavedFirst(series[0]), o.isTooNew)
	if len(tooNew) == 0 {
		return Backup{}, false
	}
	next = tooNew[len(tooNew)-1]
	if !o.isInHistoryOf(next) {
		return Backup{}, false
	}

	mayBeEarlier := func(b Backup) bool {
		if b.Err != nil {
			return !next.isNamedBefore(b)
		}
		return !o.isTooNew(b)
	}
	return next, !slices.ContainsFunc(candidates, mayBeEarlier)
}

// isInHistoryOf reports whether b has history that reaches back to --at.
func (o *Request) isInHistoryOf(b Backup) bool {
	// History.From is the first commit in the history, so the earliest state is one revision before
	// it.
	earliestState := Backup{Info: backup.Info{Rev: b.History.From - 1, Stamp: b.History.Stamp}}
	return HasHistory(b.Info) && !o.isTooNew(earliestState)
}
