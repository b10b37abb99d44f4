package repair_test

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/repair"
)

// A source that cannot be opened is an error, unless another candidate can take its place.
func TestMissingSource(t *testing.T) {
	w := newWorld(t)
	w.write("k")
	saved, missing := w.save(w.path, w.truth), w.newPath("missing")
	w.remove(log.Dir)

	for _, c := range []struct {
		options repair.Options
		want    error
	}{
		{repair.Options{From: []string{missing, saved}}, fs.ErrNotExist},
		{repair.Options{AnyOf: []string{missing}}, repair.ErrNoSnapshot},
		{repair.Options{AnyOf: []string{missing, saved}}, nil},
	} {
		if _, err := repair.PlanFor(t.Context(), nil, w.path, c.options); !errors.Is(err, c.want) {
			t.Errorf("PlanFor(%+v) = %v, want %v", c.options, err, c.want)
		}
	}
}

// If no file has the ID of the database, the sources must agree on it.
func TestSourcesOfTwoDatabases(t *testing.T) {
	w, other := newWorld(t), newWorld(t)
	w.write("k")
	other.write("k")
	sources := []string{w.save(w.path, w.truth), other.save(other.path, other.truth)}
	for _, name := range []string{manifest.File, manifest.CopyFile, log.MarkFile} {
		w.store(w.path, name, nil)
	}

	_, err := repair.PlanFor(t.Context(), nil, w.path, repair.Options{From: sources})
	if err == nil || !strings.Contains(err.Error(), "different databases") {
		t.Errorf("PlanFor = %v, want an error about different databases", err)
	}
}
