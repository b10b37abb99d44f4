package importer

import (
	"context"
	"iter"
	"slices"
	"strings"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/engine"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
	"kvsh/format/files"
)

// compareMemory is what the sorter may use, in bytes. A large commit sorts its writes again, and needs the rest of the memory.
const compareMemory = 48 << 20

// maxNamedKeys is how many keys a comparison reads by name, because a scan needs fewer requests for a large input. A merge has no
// such limit, because its file is usually a small part of the records.
const maxNamedKeys = 1000

// A Sorted is an input in the order of its keys, with the last write of each key. It can be compared with any number of states.
//
// Its temporary files are mapped into memory, so a goroutine that uses it or its plans must defer table.CatchFault.
type Sorted struct {
	o      Options
	sorter *table.Sorter

	namespaces namespaces // only with IsMerged
	merger     *merger    // nil without IsMerged

	// keys has the keys of the input by column family, in order, if the comparison must depend on no others. On a server, a
	// plain scan would conflict with the writers of the keys between them.
	keys map[string][]string
}

// Sort reads all the writes. They come from in.Writes, possibly with encrypted values. It keeps what does not fit in memory
// in temporary files in dir. With Options.Delete, it refuses an input that may be incomplete. The caller must close the result.
func (in *Input) Sort(ctx context.Context, writes iter.Seq2[engine.Write, error], dir string) (*Sorted, error) {
	s := &Sorted{o: in.o, sorter: table.NewSorter(vfs.OS, dir, compareMemory)}
	s.sorter.Nameless = true
	if in.o.IsOnServer && !in.o.Delete {
		s.keys = map[string][]string{}
	}
	count, err := s.add(ctx, writes)
	if err == nil && in.o.Delete {
		err = checkComplete(in.records, count)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	if in.o.IsMerged {
		s.merger = newMerger(in.records, &s.namespaces, &in.additions)
	}
	for family, keys := range s.keys {
		slices.Sort(keys)
		s.keys[family] = slices.Compact(keys)
	}
	return s, nil
}

// Close frees the memory and the temporary files.
func (s *Sorted) Close() { s.sorter.Close() }

// add passes the writes to the sorter, and returns how many of them set a key.
func (s *Sorted) add(ctx context.Context, writes iter.Seq2[engine.Write, error]) (count int64, err error) {
	err = s.sorter.AddWrites(ctx, writes, func(w engine.Write) error {
		if err := w.Check(); err != nil {
			return err
		}
		if s.o.Delete && w.Family != s.o.Family {
			return exit.Usagef("--delete works on one column family, but the input has records of %s", quote.Word(w.Family)).
				WithHint("--cf NAME imports all records into that column family")
		}
		if s.o.IsMerged {
			s.namespaces.add(w.Key)
		}
		if s.keys != nil {
			s.keys[w.Family] = append(s.keys[w.Family], strings.Clone(w.Key))
		}
		if !w.Delete {
			count++
		}
		return nil
	})
	return count, err
}

// checkComplete returns an error unless a key that is missing from the records is certain to be missing from the input.
func checkComplete(records *files.Importer, count int64) error {
	if count == 0 && !records.MayBeEmpty {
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
