package tab

import (
	"iter"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/repl"
)

const (
	maxPageKeys   = 1000      // what a server returns in one round trip
	maxPageValues = 256 << 10 // the bytes of values that are worth fetching for the notes of a menu
	sampleKeys    = 100       // what etcd returns in its first round trip
)

// A keyPage is an in-memory copy of the keys with a prefix. Completing a key takes a small read for
// each candidate (see levels.go), and on a server each read would be a round trip. So Tab
// fetches the keys once, and runs the same code on the page.
//
// A keyPage is an engine.Tx only as far as Tab needs one: it has Get, Count and Scan. The last two
// ignore Range.Match.
type keyPage struct {
	engine.Tx // the source of the keys
	prefix    string
	entries   []engine.Entry    // sorted, and without values
	size      int               // the total size of the values, in bytes
	values    map[string][]byte // nil unless readValues has fetched them
}

// readKeyPage reads the keys with a prefix. It returns nil if there are more than maxPageKeys, or
// if they cannot be read.
//
// sendsValues says that the server sends the values even if only keys are wanted. readKeyPage then
// reads sampleKeys keys first, and gives up if more may follow and the values so far are too large.
func readKeyPage(tx engine.Tx, prefix string, sendsValues bool) *keyPage {
	page := &keyPage{Tx: tx, prefix: prefix}
	if sendsValues {
		err := page.readUpTo(sampleKeys)
		if err == nil && len(page.entries) < sampleKeys {
			return page
		}
		if err != nil || page.size > maxPageValues {
			return nil
		}
	}

	if err := page.readUpTo(maxPageKeys + 1); err != nil || len(page.entries) > maxPageKeys {
		return nil
	}
	return page
}

// readUpTo reads further keys until the page has total of them, or there are no more.
func (p *keyPage) readUpTo(total int) error {
	r := engine.Range{Prefix: p.prefix, KeysOnly: true, Limit: total - len(p.entries)}
	if n := len(p.entries); n > 0 {
		r.From = p.entries[n-1].Key + "\x00"
	}
	for e, err := range p.Tx.Scan(r) {
		if err != nil {
			return err
		}
		p.entries = append(p.entries, e)
		p.size += e.Size
	}
	return nil
}

// complete returns the candidates that continue the page's prefix, with their notes. If showsValues
// is set, it reads the values for those notes from live.
func (p *keyPage) complete(live engine.Tx, showsValues bool) (repl.Completion, error) {
	if showsValues {
		p.readValues(live)
	}
	noDeadline := time.Now().Add(time.Hour) // the rest happens in memory
	found, err := levels(p, p.prefix, noDeadline)
	extendSoleLevel(p, &found, noDeadline)
	describeKeys(p, found.Candidates, showsValues, noDeadline)
	return found, err
}

// readValues fetches the values in one scan, unless they are too large.
func (p *keyPage) readValues(tx engine.Tx) {
	if len(p.entries) == 0 || p.size > maxPageValues {
		return
	}
	p.values = make(map[string][]byte, len(p.entries))
	for e, err := range tx.Scan(engine.Range{Prefix: p.prefix}) {
		if err == nil {
			p.values[e.Key] = e.Value
		}
	}
}

// Get returns engine.ErrNotFound for a key whose value readValues has not fetched.
func (p *keyPage) Get(key string) (engine.Entry, error) {
	value, ok := p.values[key]
	if !ok {
		return engine.Entry{}, engine.ErrNotFound
	}
	return engine.Entry{Key: key, Value: value}, nil
}

func (p *keyPage) Count(r engine.Range) (int64, error) { return int64(len(p.within(r))), nil }

func (p *keyPage) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		for _, e := range p.within(r) {
			if !yield(e, nil) {
				return
			}
		}
	}
}

// within returns the entries that a scan of r yields. The result may share memory with p.entries.
func (p *keyPage) within(r engine.Range) []engine.Entry {
	entries := p.entries
	indexOf := func(key string) int {
		i, _ := slices.BinarySearchFunc(entries, key, func(e engine.Entry, key string) int { return strings.Compare(e.Key, key) })
		return i
	}

	first, end := r.Bounds()
	entries = entries[indexOf(first):]
	if end != "" {
		entries = entries[:indexOf(end)]
	}

	if r.Reverse {
		entries = slices.Clone(entries)
		slices.Reverse(entries)
	}
	if r.Limit > 0 {
		entries = entries[:min(r.Limit, len(entries))]
	}
	return entries
}
