package formatpage

import (
	"bytes"
	"compress/flate"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
)

// A version is one key at one revision.
type version struct {
	family, key   string
	value         string
	rev           uint64
	stamp, origin uint64
	expires       uint64
	deleted       bool
}

// A tableFile is all that a table says.
type tableFile struct {
	kind, sum  uint64
	properties part
	versions   []version

	history  part              // only a snapshot with history has this field and the next
	sections map[string][]byte // by the prefix of their fields in history
}

// sealed reports whether the checksum in the last 4 bytes is that of the others.
func sealed(b []byte, before ...byte) error {
	if len(b) < 4 {
		return fmt.Errorf("%d bytes are too few for a checksum", len(b))
	}
	n := len(b) - 4
	return summed(append(before, b[:n]...), number(b[n:]))
}

func summed(b []byte, want uint64) error {
	if got := uint64(crc32.ChecksumIEEE(b)); got != want {
		return fmt.Errorf("checksum %08x, want %08x", got, want)
	}
	return nil
}

// table decodes a whole table.
func (p page) table(b []byte) (f tableFile, err error) {
	head, err := p.take("Header", b)
	if err != nil {
		return f, err
	}
	if err := sealed(b[:len(b)-len(head.rest)]); err != nil {
		return f, fmt.Errorf("header: %w", err)
	}
	const hasHistory, hasParity = 1, 2
	if head.number("flags")&hasParity != 0 {
		if b, err = withoutParity(b); err != nil {
			return f, err
		}
	}
	end := footerSize(p)
	foot, err := p.take("Footer", b[max(len(b)-end, 0):])
	if err != nil {
		return f, err
	}
	if err := sealed(b[len(b)-end : len(b)-8]); err != nil {
		return f, fmt.Errorf("footer: %w", err)
	}
	if foot.number("size") != uint64(len(b)) || foot.number("headsum") != head.number("checksum") ||
		string(head.fields["magic"]) != "\x89KVT\r\n\x1a\n" || string(foot.fields["magic"]) != "\x89kvt\r\n\x1a\n" {
		return f, fmt.Errorf("the footer does not fit the header and the file")
	}
	f.kind, f.sum = head.number("kind"), foot.number("checksum")
	at := foot.number("top")
	top := b[at:][:foot.number("toplength")]
	props := b[at+foot.number("toplength"):][:foot.number("proplength")]
	if err := summed(top, foot.number("topsum")); err != nil {
		return f, fmt.Errorf("top index: %w", err)
	}
	if err := summed(props, foot.number("propsum")); err != nil {
		return f, fmt.Errorf("properties: %w", err)
	}
	if f.properties, err = p.take("Properties", props); err != nil {
		return f, err
	}
	if head.number("flags")&hasHistory != 0 {
		if err := p.history(b[:at], &f); err != nil {
			return f, err
		}
	}
	pages, err := p.take("Top index", top)
	if err != nil {
		return f, err
	}
	entries := pages.fields["pages"]
	for range pages.number("n") {
		e, err := p.take("Description of a page", entries)
		if err != nil {
			return f, err
		}
		entries = e.rest
		if err := p.pageOfBlocks(b, e, &f); err != nil {
			return f, err
		}
	}
	return f, p.ends(props, &f)
}

// history decodes the properties of the history, and inflates the sections with which b ends.
func (p page) history(b []byte, f *tableFile) (err error) {
	if f.history, err = p.take("History", f.properties.rest); err != nil {
		return err
	}
	f.properties.rest, f.sections = f.history.rest, map[string][]byte{}
	for _, name := range []string{"ver", "log"} {
		start := uint64(len(b)) - f.history.number(name+"stored")
		if err := summed(b[start:], f.history.number(name+"sum")); err != nil {
			return err
		}
		if f.sections[name], err = io.ReadAll(flate.NewReader(bytes.NewReader(b[start:]))); err != nil {
			return err
		}
		b = b[:start]
	}
	return nil
}

const sectorSize = 4096

// withoutParity checks the parity of a table, and returns the bytes up to the end of the footer.
func withoutParity(b []byte) ([]byte, error) {
	n, w := 1, 1
	for sectorSize*(n+w)+4*n < len(b) {
		n++
		if w < 256 && 2*w <= n/128 {
			w *= 2
		}
	}
	if sectorSize*(n+w)+4*n != len(b) {
		return nil, fmt.Errorf("no table with parity has %d bytes", len(b))
	}

	columns := make([]byte, w*sectorSize)
	for i, c := range b[:(n+w)*sectorSize] {
		columns[i%len(columns)] ^= c
	}
	if len(bytes.Trim(columns, "\x00")) > 0 {
		return nil, fmt.Errorf("the parity of %d sectors does not match", n)
	}
	for i := range n {
		if err := summed(b[i*sectorSize:][:sectorSize], number(b[(n+w)*sectorSize+4*i:][:4])); err != nil {
			return nil, fmt.Errorf("sector %d: %w", i, err)
		}
	}
	return bytes.TrimRight(b[:n*sectorSize], "\x00"), nil
}

func footerSize(p page) (size int) {
	size, _ = part{}.behind(p.layouts["Footer"])
	return size
}

// ends checks the last part of the properties against the versions.
func (p page) ends(props []byte, f *tableFile) error {
	ends, err := p.take("Ends", f.properties.rest)
	if err != nil {
		return fmt.Errorf("ends: %w", err)
	}
	const snapshot = 4
	for line := range strings.Lines(string(ends.rest)) {
		if f.kind != snapshot || !strings.HasPrefix(line, "setting ") || !strings.HasSuffix(line, "\"\n") {
			return fmt.Errorf("behind the properties is %q", line)
		}
	}
	n := len(f.versions)
	if uint64(n) != f.properties.number("entries") {
		return fmt.Errorf("%d versions, the properties say %d", n, f.properties.number("entries"))
	}
	if n == 0 {
		return nil
	}
	first, last := f.versions[0], f.versions[n-1]
	if string(ends.fields["first"]) != first.family+"\x00"+first.key || string(ends.fields["last"]) != last.family+"\x00"+last.key {
		return fmt.Errorf("the ends are %q and %q", ends.fields["first"], ends.fields["last"])
	}
	return nil
}

// pageOfBlocks decodes a page of the index and its blocks.
func (p page) pageOfBlocks(b []byte, e part, f *tableFile) error {
	at, length := e.number("offset"), e.number("length")
	raw := b[at:][:length]
	if err := summed(raw, e.number("sum")); err != nil {
		return fmt.Errorf("page: %w", err)
	}
	blocks, err := p.take("Page", raw)
	if err != nil {
		return err
	}
	entries := blocks.fields["blocks"]
	for range blocks.number("n") {
		block, err := p.take("Description of a block", entries)
		if err != nil {
			return err
		}
		entries = block.rest
		if err := p.block(b, block, f); err != nil {
			return err
		}
	}
	return nil
}

// block decodes the versions of a block.
func (p page) block(b []byte, e part, f *tableFile) error {
	keyAt := e.number("offset")
	valAt := keyAt + e.number("keystored")
	keys, err := run(b[keyAt:valAt], e.number("keysum"), e.number("keycodec"), e.number("keylength"))
	if err != nil {
		return fmt.Errorf("key run: %w", err)
	}
	values, err := run(b[valAt:][:e.number("valstored")], e.number("valsum"), e.number("valcodec"), e.number("vallength"))
	if err != nil {
		return fmt.Errorf("value run: %w", err)
	}
	head, err := p.take("Key run", keys)
	if err != nil {
		return err
	}
	n := int(head.number("n"))
	if uint64(n) != e.number("versions") {
		return fmt.Errorf("%d versions, want %d", n, e.number("versions"))
	}
	var columns [7]part
	rest := head.fields["columns"]
	for i := range columns {
		if columns[i], err = p.take("Description of a column", rest); err != nil {
			return err
		}
		rest = columns[i].rest
	}
	var numbers [7][]uint64
	for i, c := range columns {
		base, slope, width := c.number("base"), int64(int32(c.number("slope"))), c.number("width")
		for j := range n {
			numbers[i] = append(numbers[i], base+uint64(slope)*uint64(j)+number(rest[:width]))
			rest = rest[width:]
		}
	}
	keyFrom, valueFrom := uint64(0), uint64(0)
	for j := range n {
		family, key := split(string(rest[keyFrom:numbers[0][j]]))
		f.versions = append(f.versions, version{
			family: family, key: key, value: string(values[valueFrom:numbers[6][j]]),
			rev: numbers[1][j], stamp: numbers[2][j], origin: numbers[3][j],
			expires: numbers[4][j], deleted: numbers[5][j] == 1,
		})
		keyFrom, valueFrom = numbers[0][j], numbers[6][j]
	}
	return nil
}

func run(stored []byte, sum, codec, length uint64) ([]byte, error) {
	if err := summed(stored, sum); err != nil {
		return nil, err
	}
	if codec == 1 {
		var err error
		if stored, err = io.ReadAll(flate.NewReader(bytes.NewReader(stored))); err != nil {
			return nil, err
		}
	}
	if uint64(len(stored)) != length {
		return nil, fmt.Errorf("%d bytes, want %d", len(stored), length)
	}
	return stored, nil
}

func split(internal string) (family, key string) {
	for i := range len(internal) {
		if internal[i] == 0 {
			return internal[:i], internal[i+1:]
		}
	}
	return internal, ""
}
