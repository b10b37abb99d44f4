package files_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
)

func TestCheckTableRefuses(t *testing.T) {
	for o, want := range map[files.ImportOptions]string{
		{Key: "id", Number: true}: "--key and --number",
		{Separator: ";;"}:         "--separator",
		{Separator: "\n"}:         "--separator",
		{Separator: `"`}:          "--separator",
		{Quotes: "single"}:        "--quotes",
		{Header: "0"}:             "--header",
		{Header: "yes"}:           "--header",
		{Encoding: "ebcdic"}:      "--encoding",
	} {
		if err := o.CheckTable(); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("CheckTable of %+v = %v, want an error about %s", o, err, want)
		}
	}
}
