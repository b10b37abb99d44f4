package importer

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
	"kvsh/engine/local"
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

// Numbered rows go straight to the snapshot, so converting them takes much less memory than they do.
func TestConvertStreamsNumberedRows(t *testing.T) {
	const rows = 4000
	note := strings.Repeat("x", 4000)
	var text strings.Builder
	text.WriteString("left,note\n")
	for i := range rows {
		fmt.Fprintf(&text, "%d,%s\n", rows-i, note)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	snapshot, err := Convert(t.Context(), strings.NewReader(text.String()), files.ImportOptions{Name: "t.csv", Number: true})
	runtime.ReadMemStats(&after)
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	if got := after.TotalAlloc - before.TotalAlloc; got > uint64(text.Len()) {
		t.Errorf("Convert allocated %d bytes, want less than the %d bytes of the file", got, text.Len())
	}
	if len(snapshot.Notices) > 0 || snapshot.HasLostRows {
		t.Errorf("Notices = %v, HasLostRows = %v, want neither", snapshot.Notices, snapshot.HasLostRows)
	}

	db, err := local.Open(snapshot.Path, local.Options{MustExist: true, ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	read := 0
	err = db.View(t.Context(), func(tx engine.Tx) error {
		for e, err := range tx.Scan(engine.Range{}) {
			if err != nil {
				return err
			}
			key, value := fmt.Sprintf("%09d", read+1), fmt.Sprintf(`{"left":"%d","note":%q}`, rows-read, note)
			if e.Key != key || string(e.Value) != value {
				return fmt.Errorf("got %s = %.30s, want %s = %.30s", e.Key, e.Value, key, value)
			}
			read++
		}
		return nil
	})
	if err != nil || read != rows {
		t.Errorf("Scan = %d rows, %v, want %d rows", read, err, rows)
	}
}

// A table that was not read to its end never becomes a snapshot.
func TestConvertStopsNumbering(t *testing.T) {
	o := files.ImportOptions{Name: "t.jsonl", Number: true}
	const good = `{"a":1}` + "\n" + `{"a":2}` + "\n"
	_, err := Convert(t.Context(), strings.NewReader(good+`{"a":`), o)
	if _, ok := errors.AsType[*files.InputError](err); !ok {
		t.Errorf("Convert of a truncated file = %v, want an InputError", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Convert(ctx, strings.NewReader(good), o); !errors.Is(err, context.Canceled) {
		t.Errorf("Convert with a canceled context = %v, want %v", err, context.Canceled)
	}
}
