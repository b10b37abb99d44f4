package files_test

import (
	"errors"
	"io"
	"testing"

	"kvsh/format/files"
)

func TestExportOfUndefinedFormat(t *testing.T) {
	if _, err := files.NewExporter(io.Discard, 200, files.ExportOptions{}); !errors.Is(err, files.ErrFormat) {
		t.Errorf("got %v, want ErrFormat", err)
	}
}
