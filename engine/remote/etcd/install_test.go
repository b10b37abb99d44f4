package etcd

import (
	"errors"
	"testing"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/etcdtest"
)

// A step of a restore is applied once, and only to the result of the previous step.
func TestInstallFollowsThePreviousStep(t *testing.T) {
	t.Parallel()
	b, err := Open("etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()+"/app", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	head := store.Head{First: 6, Newest: 5, Stamp: 7}
	first := store.Step{ID: "1", Clears: true, Versions: []engine.Entry{{Key: store.UnfinishedKey, Rev: 5}}, Head: head}

	for _, c := range []struct {
		name string
		step store.Step
		want error
	}{
		{"the first step", first, nil},
		{"the same again", first, nil},
		{"another revision", store.Step{ID: "2", After: "1", Since: store.Head{Newest: 4, Stamp: 7}}, store.ErrInterleaved},
		{"another stamp", store.Step{ID: "2", After: "1", Since: store.Head{Newest: 5, Stamp: 8}}, store.ErrInterleaved},
		{"after a lost step", store.Step{ID: "3", After: "2", Since: head}, store.ErrInterleaved},
		{"a new restore", store.Step{ID: "4", Since: head, Head: head}, nil},
		{"the last step", store.Step{ID: "5", After: "4", Since: head, Ends: true, Head: head}, nil},
		{"after the end", store.Step{ID: "6", After: "5", Since: head, Head: head}, store.ErrInterleaved},
	} {
		if err := b.Install(t.Context(), &c.step); !errors.Is(err, c.want) {
			t.Errorf("%s: Install() = %v, want %v", c.name, err, c.want)
		}
	}
}
