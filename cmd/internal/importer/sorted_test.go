package importer

import (
	"context"
	"errors"
	"strings"
	"testing"

	"kvsh/format/files"
)

func TestSortRefusesIncompleteInputForDelete(t *testing.T) {
	csv := files.ImportOptions{Name: "in.csv", Key: "id"}
	tests := []struct {
		text string
		read files.ImportOptions
		want string
	}{
		{"id,a,b", csv, "has no records"},
		{record("f", "a", "1"), files.ImportOptions{}, "works on one column family"},
		{"id,a,b\n1,x,y\n2,x,y\n3,x", csv, "last row is incomplete"},
		{"Report\n\nid,a,b\n1,x,y\n2,x,y\n", csv, "needs every row"},
	}
	for _, tt := range tests {
		for _, deletes := range []bool{false, true} {
			in := newInput(t, tt.text, Options{ImportOptions: tt.read, Delete: deletes})
			sorted, err := in.Sort(t.Context(), in.Writes(), t.TempDir())
			if err == nil {
				sorted.Close()
			}
			if (err != nil) != deletes || (deletes && !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("Sort(%q) with Delete %v = %v, want %q only with Delete", tt.text, deletes, err, tt.want)
			}
		}
	}
}

func TestSortStopsWhenCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	in := newInput(t, record("", "a", "1"), Options{})
	if _, err := in.Sort(ctx, in.Writes(), t.TempDir()); !errors.Is(err, context.Canceled) {
		t.Errorf("Sort() = %v, want %v", err, context.Canceled)
	}
}
