package cmd

import (
	"context"
	"iter"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/engine"
	"kvsh/engine/table"
	"kvsh/format/files"
)

const (
	// compareMemory is what the sorter may use, in bytes. A large commit sorts its writes again, and needs the rest of importMemory.
	compareMemory = 48 << 20

	// maxPlanBytes is how many bytes of changes are kept in memory. More are found again by another join when they are needed.
	maxPlanBytes = 16 << 20
)

// sort passes the items to the sorter, and returns how many of them set a key.
func (m *comparedImport) sort(ctx context.Context, items iter.Seq2[engine.Write, error]) (count int64, err error) {
	var key []byte
	for item, err := range items {
		if err == nil && count%table.CheckEvery == 0 {
			err = ctx.Err()
		}
		if err == nil {
			err = item.Check()
		}
		if err != nil {
			return 0, err
		}
		if m.o.delete && item.Family != m.o.family {
			return 0, exit.Usagef("--delete works on one column family, but the input has records of %s", quote.Word(item.Family)).
				WithHint("--cf NAME imports all records into that column family")
		}
		if !item.Delete {
			count++
		}
		expires := int64(0)
		if !item.Expires.IsZero() {
			expires = max(item.Expires.UnixMilli(), 1)
		}
		key = table.AppendKey(key[:0], item.Family, item.Key)
		if err := m.sorter.Add(key, item.Value, expires, item.Delete); err != nil {
			return 0, err
		}
	}
	return count, nil
}

// checkComplete returns an error unless a key that is missing from the records is certain to be missing from the input.
func checkComplete(records *files.Importer, count int64) error {
	if count == 0 {
		return &exit.Error{Code: exit.BadInput, Msg: "the input has no records, so --delete would delete every key"}
	}
	if records.IsCutOff {
		return &exit.Error{Code: exit.BadInput, Msg: "--delete needs the whole input, but its last row is incomplete"}
	}
	if records.SkipsRows() {
		line, _ := records.Reading()
		return &exit.Error{
			Code: exit.BadInput, Msg: "--delete needs every row of the input, but it was " + line,
			Hint: notice.Hint("remove those rows from the input; if they are above the header, give its line number with --header"),
		}
	}
	return nil
}
