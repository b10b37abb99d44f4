package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
)

// A narrowStore refuses at the commit if a transaction has more than three writes.
type narrowStore struct {
	engine.Store
	refusal error
}

func (s narrowStore) Update(ctx context.Context, fn func(engine.Tx) error) error {
	tx, err := s.Begin(ctx)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := fn(tx); err != nil {
		return err
	}
	if tx.Writes() > 3 {
		return s.refusal
	}
	return tx.Commit(ctx)
}

// increments returns commands that increment ten keys.
func increments(prefix string) (commands [][]string) {
	for i := range 10 {
		commands = append(commands, []string{"INCR", fmt.Sprint(prefix, i)})
	}
	return commands
}

// Each command of a pipeline runs once, and a MULTI within it fails as a whole.
func TestPipelineTooLargeForTheStore(t *testing.T) {
	c := connect(t, start(t, &Server{Store: narrowStore{memory(t), engine.ErrServerTxTooLarge}}))
	multi := slices.Concat([][]string{{"MULTI"}}, increments("atomic"), [][]string{{"EXEC"}})
	answers := c.do(slices.Concat(increments("before"), multi, increments("after"))...)
	if got := strings.Join(answers, ""); strings.Count(got, ":1\r\n") != 20 {
		t.Errorf("the answers are %q, want 1 for each command outside the MULTI", got)
	}
	if got := c.say("DBSIZE"); got != ":20\r\n" {
		t.Errorf("DBSIZE = %q, want 20", got)
	}
}

func TestPipelineWithUnknownOutcomeIsNotSplit(t *testing.T) {
	refusal := errors.Join(engine.ErrUnknownOutcome, engine.ErrServerTxTooLarge)
	c := connect(t, start(t, &Server{Store: narrowStore{memory(t), refusal}}))
	c.do(increments("n")...)
	if got := c.say("DBSIZE"); got != ":0\r\n" {
		t.Errorf("DBSIZE = %q, want 0", got)
	}
}
