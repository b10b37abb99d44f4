package manifest

import (
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"kvsh/engine"
)

// MANIFEST and MANIFEST.copy, format 1, are text with one fact per line. The last line is
// the CRC-32 (IEEE) of the lines before it in hex.
//
//	kvsh database
//	format 1
//	database 7f0c…              id of the database (32 hex digits)
//	copy 91d2…                  number of this copy of it (16 hex digits)
//	created 2026-11-21T07:43:58Z
//	                            when this copy was created
//	generation 00000081274410923147
//	                            grows with every change by a random number. So two
//	                            manifests that follow the same one differ, which
//	                            happens if a copy of the database was restored
//	folded 913 8d3f2a11 78…     the tables hold everything up to this
//	                            revision; its checksum (- if not known), its stamp
//	history 1 78… 1048576       first revision that is kept: the state before it
//	                            and every later one can be read; the stamp of
//	                            the revision before it; total size of the flushed
//	                            records since then and of the tables they ingested
//	setting NAME "value"        a setting of the database that is not the default
//	merge 9 4 5 6               a merge in progress: runs 4, 5 and 6 become run 9
//	table ID SIZE SUM ENTRIES RUN MINREV MAXREV REV STAMP ORIGIN "LOWER" "FIRST" "LAST"
//	checksum 1a2b3c4d
//
// A table line names the file tables/ID.kvt (16 hex digits), its digest (its size and
// the checksum of its footer in hex), the number of its entries, its sorted run, and its
// lowest and highest revision. REV, STAMP and ORIGIN are those of all entries of an
// ingested table, which was written before its revision was known; otherwise they are
// zero. FIRST and LAST are the lowest and highest key. Keys up to and including LOWER
// have been merged into another table; "" means none, since no key is empty.
//
// The tables of one run hold disjoint ranges of keys. Runs may overlap, since each
// entry has its revision.
const (
	formatTitle   = "kvsh database"
	formatVersion = 1
)

// Encode returns the content of MANIFEST.
func (m *Manifest) Encode() []byte {
	var b []byte
	b = fmt.Appendf(b, "%s\nformat %d\ndatabase %x\ncopy %016x\ncreated %s\ngeneration %020d\n", formatTitle, formatVersion,
		m.Ident.ID, m.Ident.Copy, m.Ident.Created.Format(time.RFC3339), m.Generation)
	sum := "-"
	if !m.Flushed.NoSum {
		sum = fmt.Sprintf("%08x", m.Flushed.Sum)
	}
	b = fmt.Appendf(b, "folded %d %s %d\nhistory %d %d %d\n", m.Flushed.Rev, sum, m.Flushed.Stamp, m.HistoryFrom, m.HistoryStamp, m.HistoryBytes)
	b = AppendSettings(b, m.Settings)

	if m.Merge != nil {
		b = fmt.Appendf(b, "merge %d", m.Merge.Out)
		for _, in := range m.Merge.In {
			b = fmt.Appendf(b, " %d", in)
		}
		b = append(b, '\n')
	}

	for i := range m.Tables {
		t := &m.Tables[i]
		b = fmt.Appendf(b, "table %016x %d %08x %d %d %d %d %d %d %d ", t.Ref.ID, t.Ref.Size, t.Ref.Sum, t.Ref.Entries,
			t.Run, t.MinRev, t.MaxRev, t.As.Rev, t.As.Stamp, t.As.Origin)
		b = strconv.AppendQuoteToASCII(b, t.Lower)
		b = append(b, ' ')
		b = strconv.AppendQuoteToASCII(b, t.First)
		b = append(b, ' ')
		b = strconv.AppendQuoteToASCII(b, t.Last)
		b = append(b, '\n')
	}
	return sealText(string(b))
}

// AppendSettings appends a "setting" line of MANIFEST for each setting.
func AppendSettings(b []byte, settings []Setting) []byte {
	for _, s := range settings {
		b = fmt.Appendf(b, "setting %s %s\n", s.Name, strconv.QuoteToASCII(s.Value))
	}
	return b
}

// DecodeSettings parses the result of AppendSettings.
func DecodeSettings(text string) ([]Setting, error) {
	m := new(Manifest)
	for line := range strings.Lines(text) {
		if err := m.decodeLine(strings.TrimSuffix(line, "\n")); err != nil {
			return nil, err
		}
	}
	return m.Settings, nil
}

// Decode parses the result of Encode. name is the file name to use in errors. The error is a
// *engine.CorruptError, or an engine.ErrNewer for a later version of the format.
func Decode(name string, b []byte) (*Manifest, error) {
	corrupt := func(offset int, reason string) error {
		return &engine.CorruptError{File: name, Offset: int64(offset), Reason: reason}
	}

	lines, err := unsealText(b)
	if err != nil {
		return nil, corrupt(0, err.Error())
	}
	if len(lines) < 2 || lines[0] != formatTitle {
		return nil, corrupt(0, "not the MANIFEST of a kvsh database")
	}
	version, ok := strings.CutPrefix(lines[1], "format ")
	if v, err := strconv.Atoi(version); !ok || err != nil || v < 1 {
		return nil, corrupt(0, "no format version")
	} else if v > formatVersion {
		return nil, engine.Errorf(engine.ErrNewer, "format %d needs a newer kvsh; this one knows only format %d", v, formatVersion)
	}

	m := new(Manifest)
	offset := len(lines[0]) + len(lines[1]) + 2 // for errors; includes the two newlines
	for _, line := range lines[2:] {
		if err := m.decodeLine(line); err != nil {
			return nil, corrupt(offset, err.Error())
		}
		offset += len(line) + 1
	}

	// Neither field is 0 in a valid manifest.
	if m.Ident.Copy == 0 || m.HistoryFrom == 0 {
		return nil, corrupt(0, "a line is missing")
	}
	return m, nil
}

// decodeLine parses one line, without its newline, into the fields of m that its first word names.
func (m *Manifest) decodeLine(line string) error {
	p := fields{rest: line}
	switch word := p.word(); word {
	case "database":
		id, err := hex.DecodeString(p.word())
		if copy(m.Ident.ID[:], id); err != nil || len(id) != len(m.Ident.ID) {
			p.err = fmt.Errorf("the id does not have %d hex digits", 2*len(m.Ident.ID))
		}
	case "copy":
		m.Ident.Copy = p.parse(p.word(), 16, 64)
	case "created":
		m.Ident.Created = p.time()
	case "generation":
		m.Generation = p.number()
	case "folded":
		m.Flushed.Rev = engine.Rev(p.number())
		if sum := p.word(); sum == "-" {
			m.Flushed.NoSum = true
		} else {
			m.Flushed.Sum = uint32(p.parse(sum, 16, 32))
		}
		m.Flushed.Stamp = engine.Stamp(p.number())
	case "history":
		m.HistoryFrom = engine.Rev(p.number())
		m.HistoryStamp = engine.Stamp(p.number())
		m.HistoryBytes = p.size()
	case "setting":
		m.Settings = append(m.Settings, Setting{Name: p.word(), Value: p.quoted()})
	case "merge":
		m.Merge = &Merge{Out: p.number()}
		for p.rest != "" && p.err == nil {
			m.Merge.In = append(m.Merge.In, p.number())
		}
	case "table":
		m.Tables = append(m.Tables, p.table())
	default:
		return fmt.Errorf("unknown line %q", word)
	}
	if p.err == nil && p.rest != "" {
		p.err = errors.New("unexpected text at the end of a line")
	}
	return p.err
}

// table parses the rest of a "table" line.
func (p *fields) table() (t TableLine) {
	t.Ref.ID = p.parse(p.word(), 16, 64)
	t.Ref.Size = p.size()
	t.Ref.Sum = uint32(p.parse(p.word(), 16, 32))
	t.Ref.Entries = p.size()
	t.Run = p.number()
	t.MinRev, t.MaxRev = engine.Rev(p.number()), engine.Rev(p.number())
	t.As.Rev, t.As.Stamp, t.As.Origin = engine.Rev(p.number()), engine.Stamp(p.number()), p.number()
	t.Lower, t.First, t.Last = p.quoted(), p.quoted(), p.quoted()
	return t
}

// fields consumes the space-separated fields of a line from left to right. It keeps the first error
// in err, so the caller needs to check only once, at the end of the line.
type fields struct {
	rest string
	err  error
}

func (p *fields) word() string {
	w, rest, _ := strings.Cut(p.rest, " ")
	p.rest = rest
	return w
}

func (p *fields) parse(word string, base, bits int) uint64 {
	n, err := strconv.ParseUint(word, base, bits)
	if err != nil && p.err == nil {
		p.err = fmt.Errorf("%q is not a number", word)
	}
	return n
}

func (p *fields) number() uint64 { return p.parse(p.word(), 10, 64) }

// size parses a decimal number of at most 63 bits, so that it is not negative as an int64.
func (p *fields) size() int64 { return int64(p.parse(p.word(), 10, 63)) }

func (p *fields) time() time.Time {
	t, err := time.Parse(time.RFC3339, p.word())
	if err != nil && p.err == nil {
		p.err = err
	}
	return t.UTC().Truncate(time.Second)
}

func (p *fields) quoted() string {
	q, err := strconv.QuotedPrefix(p.rest)
	if err != nil && p.err == nil {
		p.err = errors.New("a quoted string is missing")
	}
	p.rest = strings.TrimPrefix(p.rest[len(q):], " ")
	s, _ := strconv.Unquote(q) // QuotedPrefix has checked it
	return s
}

// sealText returns the text followed by a line with its checksum.
func sealText(text string) []byte {
	return fmt.Appendf([]byte(text), sealLine, crc32.ChecksumIEEE([]byte(text)))
}

const (
	sealLine = "checksum %08x\n"
	sealSize = len("checksum 00000000\n")
)

// unsealText verifies the checksum of a text and returns the lines before it.
func unsealText(b []byte) ([]string, error) {
	n := len(b) - sealSize
	if n <= 0 || b[n-1] != '\n' {
		return nil, errors.New("no checksum at the end")
	}
	if want := fmt.Sprintf(sealLine, crc32.ChecksumIEEE(b[:n])); want != string(b[n:]) {
		return nil, errors.New("checksum mismatch")
	}
	return strings.Split(string(b[:n-1]), "\n"), nil
}
