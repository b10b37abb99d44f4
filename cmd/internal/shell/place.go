package shell

import (
	"kvsh/cmd/internal/session"
	"kvsh/format/words"
)

// A placeTracker follows the commands of one script, and tells the session.Place of each.
type placeTracker struct {
	script       string // session.Place.Script; empty if the commits record no place
	commandsLeft int    // how many commands of the current line are still to come
}

// next returns the place of c, which commands.Next has just returned.
func (t *placeTracker) next(commands *words.Script, c words.ScriptCommand) session.Place {
	if t.script == "" || len(c.Words) == 0 {
		return session.Place{}
	}
	if line := commands.NewLine(); line != nil {
		t.commandsLeft = len(line)
	}
	t.commandsLeft--

	end := c.End()
	place := session.Place{Script: t.script, Line: end.Line}
	if t.commandsLeft > 0 {
		place.Column = end.Column - 1
	}
	return place
}
