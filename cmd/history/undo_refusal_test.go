package history

import (
	"errors"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/engine/history"
)

func TestNothingToUndoNamesTheReason(t *testing.T) {
	someKeys := []history.ChangedKey{{Key: "k"}}
	for _, c := range []struct {
		options history.UndoOptions
		result  history.UndoResult
		want    string
	}{
		{
			options: history.UndoOptions{Again: true},
			result:  history.UndoResult{After: 2, UpTo: 3, Erased: someKeys},
			want:    "nothing to undo in any other key of rev 3",
		},
		{result: history.UndoResult{Erased: someKeys}, want: "nothing to undo in any other key"},
		{result: history.UndoResult{Kept: someKeys}, want: "nothing to undo in any other key"},
		{
			options: history.UndoOptions{Author: "ann", Rev: 2},
			want:    `nothing to undo: found no transaction by "ann" in that range`,
		},
		{
			options: history.UndoOptions{Again: true},
			want:    "nothing to undo: all local transactions have already been undone",
		},
		{options: history.UndoOptions{Redo: true}, want: "nothing to redo"},
		{
			options: history.UndoOptions{Redo: true},
			result:  history.UndoResult{After: 3, UpTo: 3},
			want:    "nothing to redo: rev 3 is not an undo",
		},
	} {
		r := undoRequest{UndoOptions: c.options}
		err := nothingToUndo(nil, &r, &c.result)
		got, ok := errors.AsType[*exit.Error](err)
		if !ok || got.Code != exit.No || got.Msg != c.want {
			t.Errorf("nothingToUndo() = %v, want the answer %q", err, c.want)
		}
	}
}
