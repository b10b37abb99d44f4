package importer

import (
	"reflect"
	"strings"
	"testing"

	"kvsh/cmd/internal/notice"
	"kvsh/format/files"
)

func TestConvertWarnsOfMissingRecords(t *testing.T) {
	text := record("", "a", "1") + record("f", "a", "2") + record("", "a", "3") + `{"key":"x","value":"1","expires":"1970-01-01T00:00:00Z"}`
	snapshot, err := Convert(t.Context(), strings.NewReader(text), files.ImportOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	want := []notice.Notice{notice.Alert("1 record replaced by later ones with the same key"), notice.Alert("1 record left out as expired")}
	if !reflect.DeepEqual(snapshot.Notices, want) {
		t.Errorf("Notices = %v, want %v", snapshot.Notices, want)
	}
}
