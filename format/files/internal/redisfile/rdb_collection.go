package redisfile

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
	"kvsh/format/redis"
)

// Hashes, lists, sets and sorted sets in a Redis dump are imported as JSON:
//
//	hash        {"name":"Ada","born":"1815"}
//	list, set   ["a","b"]
//	sorted set  {"ann":1,"bob":2.5,"cy":"inf"}, from the lowest score to the highest
//
// Redis strings are bytes. A string that is not UTF-8 is written as {"base64":"/w=="}. That cannot be a member name, so a
// hash or sorted set with such a name becomes an array of [name, value] pairs.
//
// Sets and large hashes have no order, and each server process saves them in a different one. They are sorted, so that
// importing a later dump changes only the keys whose contents have changed.

// An element is an item of a list or set, a field of a hash, or a member of a sorted set.
type element struct {
	name    []byte
	value   []byte  // the value of a hash field
	expires int64   // the expiry of a field or member, in Unix milliseconds; 0 or less means never
	score   float64 // the score of a member of a sorted set
}

// A collectionEncoding says how a value type stores its elements. See rdbSaveObject in rdb.c of Redis and Valkey.
type collectionEncoding struct {
	// parts has a letter for each part that is stored for an element, in order:
	//
	//	n  the name
	//	v  the value
	//	t  the score, as text
	//	d  the score, as a binary double
	//	e  the expiry in Unix milliseconds, as a packed item
	//	x  the expiry in Unix milliseconds, in 8 bytes
	//	r  the expiry relative to the earliest one, plus 1; 0 means none
	parts string

	hasEarliestExpiry bool // the value starts with the earliest expiry of an element, in 8 bytes

	// unpack splits a string that packs the parts of many elements. If it is nil, the value is a count of elements
	// followed by their parts.
	unpack func(packed []byte) (items [][]byte, ok bool)

	hasNodes     bool // the value is a count followed by that many packed strings: a quicklist
	hasNodeTypes bool // each node starts with a number that says whether it is packed
}

// collectionEncodingOf returns the encoding of a value type, or false if it has no JSON form.
func collectionEncodingOf(code byte, isValkey bool) (e collectionEncoding, ok bool) {
	switch code {
	case 1, 2: // list, set
		e = collectionEncoding{parts: "n"}
	case 3: // sorted set
		e = collectionEncoding{parts: "nt"}
	case 4: // hash
		e = collectionEncoding{parts: "nv"}
	case 5: // sorted set
		e = collectionEncoding{parts: "nd"}
	case 10: // list
		e = collectionEncoding{parts: "n", unpack: unpackZiplist}
	case 11: // set of integers
		e = collectionEncoding{parts: "n", unpack: unpackIntset}
	case 12: // sorted set
		e = collectionEncoding{parts: "nt", unpack: unpackZiplist}
	case 13: // hash
		e = collectionEncoding{parts: "nv", unpack: unpackZiplist}
	case 14: // list
		e = collectionEncoding{parts: "n", unpack: unpackZiplist, hasNodes: true}
	case 16: // hash
		e = collectionEncoding{parts: "nv", unpack: unpackListpack}
	case 17: // sorted set
		e = collectionEncoding{parts: "nt", unpack: unpackListpack}
	case 18: // list
		e = collectionEncoding{parts: "n", unpack: unpackListpack, hasNodes: true, hasNodeTypes: true}
	case 20: // set
		e = collectionEncoding{parts: "n", unpack: unpackListpack}
	case 22: // hash with field expiries; Redis uses this code for another layout
		if isValkey {
			e = collectionEncoding{parts: "nvx"}
		}
	case 24: // hash with field expiries
		e = collectionEncoding{parts: "rnv", hasEarliestExpiry: true}
	case 25: // hash with field expiries
		e = collectionEncoding{parts: "nve", hasEarliestExpiry: true, unpack: unpackListpack}
	case 34: // set with member expiries
		e = collectionEncoding{parts: "ne", hasEarliestExpiry: true, unpack: unpackListpack}
	case 35: // set with member expiries
		e = collectionEncoding{parts: "rn", hasEarliestExpiry: true}
	}
	return e, e.parts != ""
}

// A collection holds the elements of the value that is being read.
type collection struct {
	collectionEncoding
	elements       []element
	size           int   // a lower bound on the length of its JSON
	earliestExpiry int64 // see hasEarliestExpiry
}

// importCollection reads the value of m.key and emits it as JSON. typeName is hash, list, set or zset.
func (m *redisReader) importCollection(typeName string, e collectionEncoding, expires int64) error {
	c := &collection{collectionEncoding: e}
	if err := m.readCollection(c); err != nil || m.isTooLarge {
		return err
	}

	// Sort sets, sorted sets and large hashes. Lists and packed hashes keep their order.
	switch {
	case typeName == "zset":
		slices.SortFunc(c.elements, func(a, b element) int { return cmp.Or(cmp.Compare(a.score, b.score), bytes.Compare(a.name, b.name)) })
	case typeName == "set", typeName == "hash" && e.unpack == nil:
		slices.SortFunc(c.elements, func(a, b element) int { return bytes.Compare(a.name, b.name) })
	}

	// Drop the hash fields and set members that have expired. JSON cannot hold the expiries of the
	// others, so those expiries are reported as skipped.
	lostExpiries := "TTLs of hash fields"
	if typeName == "set" {
		lostExpiries = "TTLs of set members"
	}
	now := time.Now().UnixMilli()
	c.elements = slices.DeleteFunc(c.elements, func(e element) bool { return e.expires > 0 && e.expires <= now })
	for _, e := range c.elements {
		if e.expires > 0 {
			m.Report.Skipped[lostExpiries]++
		}
	}
	if len(c.elements) == 0 {
		return nil // Redis deletes a collection whose elements have all expired
	}

	m.value = m.appendCollection(m.value[:0], typeName, c.elements)
	if len(m.value) > codec.MaxValueSize {
		return m.skipTooLarge()
	}
	m.Report.Assume(collectionsClause)
	return m.Set(m.key, redis.Value{Bytes: m.value, Expires: expires})
}

// collectionsClause tells the user, in the summary of the import, how collections were stored.
const collectionsClause = "hashes, lists and sets as JSON"

// readCollection reads the elements of a value into c.
func (m *redisReader) readCollection(c *collection) error {
	if c.hasEarliestExpiry {
		n, err := m.readUint64()
		if err != nil {
			return err
		}
		c.earliestExpiry = int64(n)
	}

	if c.unpack != nil && !c.hasNodes {
		return m.readNode(c)
	}

	count, err := m.readLength()
	for ; count > 0 && err == nil; count-- {
		if c.hasNodes {
			err = m.readNode(c)
		} else {
			err = m.readElement(c)
		}
	}
	return err
}

// readElement reads an element whose parts are stored one by one.
func (m *redisReader) readElement(c *collection) (err error) {
	var e element
	for _, part := range c.parts {
		var n uint64
		switch part {
		case 'n':
			e.name, err = m.readValueString(nil)
		case 'v':
			e.value, err = m.readValueString(nil)
		case 't':
			e.score, err = m.readTextScore()
		case 'd':
			n, err = m.readUint64()
			e.score = math.Float64frombits(n)
		case 'x':
			n, err = m.readUint64()
			e.expires = int64(n)
		case 'r':
			n, err = m.readLength()
			if n > 0 {
				e.expires = c.earliestExpiry + int64(n) - 1
			}
		}
		if err != nil {
			return err
		}
	}
	return m.addElement(c, e)
}

// readTextScore reads a score as Redis 3 and earlier saved it: a length byte and the digits. The
// lengths 253, 254 and 255 stand for NaN, +Inf and -Inf, and have no digits.
func (m *redisReader) readTextScore() (float64, error) {
	length, err := m.readBytes(1)
	if err != nil {
		return 0, err
	}
	if length[0] >= firstSpecialScore {
		return []float64{math.NaN(), math.Inf(1), math.Inf(-1)}[length[0]-firstSpecialScore], nil
	}
	text, err := m.readBytes(int(length[0]))
	if err != nil {
		return 0, err
	}
	score, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		return 0, m.damagedCollection()
	}
	return score, nil
}

// readNode reads a string of packed elements into c. The string is either the whole value, or one
// node of a quicklist.
func (m *redisReader) readNode(c *collection) error {
	if c.hasNodeTypes {
		const plainNode = 1 // the node is one large element that is not packed
		nodeType, err := m.readLength()
		if err != nil {
			return err
		}
		if nodeType == plainNode {
			return m.readElement(c)
		}
	}

	packed, err := m.readValueString(nil)
	if err != nil || m.isTooLarge {
		return err
	}
	items, ok := c.unpack(packed)
	if !ok || len(items)%len(c.parts) != 0 {
		return m.damagedCollection()
	}

	// The items are a flat list, such as name, value, name, value.
	for group := range slices.Chunk(items, len(c.parts)) {
		var e element
		for i, part := range c.parts {
			switch part {
			case 'n':
				e.name = group[i]
			case 'v':
				e.value = group[i]
			case 't':
				e.score, err = strconv.ParseFloat(string(group[i]), 64)
			case 'e':
				e.expires, err = strconv.ParseInt(string(group[i]), 10, 64)
			}
			if err != nil {
				return m.damagedCollection()
			}
		}
		if err := m.addElement(c, e); err != nil {
			return err
		}
	}
	return nil
}

// addElement adds e to c. Once the collection is too large to be stored, it drops further elements,
// so that a huge value can be skipped without holding all of it in memory.
func (m *redisReader) addElement(c *collection, e element) error {
	c.size += len(`"",`) + len(e.name) + len(e.value)
	if c.size > codec.MaxValueSize {
		return m.skipTooLarge()
	}
	c.elements = append(c.elements, e)
	return nil
}

func (m *redisReader) damagedCollection() error {
	return m.In.ErrorAt(0, "the value of key "+format.QuoteStart(m.key)+" is damaged")
}

// appendCollection appends the JSON form of a collection to dst.
func (m *redisReader) appendCollection(dst []byte, typeName string, elements []element) []byte {
	hasValues := typeName == "hash" || typeName == "zset"
	hasBinaryName := slices.ContainsFunc(elements, func(e element) bool { return !utf8.Valid(e.name) })
	// Choose the punctuation for ["a"], [["a",1]] or {"a":1}.
	open, beforeName, afterName, afterValue, end := "[", "", "", "", "]"
	switch {
	case hasValues && hasBinaryName:
		beforeName, afterName, afterValue = "[", ",", "]"
	case hasValues:
		open, afterName, end = "{", ":", "}"
	}

	dst = append(dst, open...)
	for i, e := range elements {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, beforeName...)
		dst = m.appendRedisString(dst, e.name)
		dst = append(dst, afterName...)
		switch typeName {
		case "hash":
			dst = m.appendRedisString(dst, e.value)
		case "zset":
			dst = appendScore(dst, e.score)
		}
		dst = append(dst, afterValue...)
	}
	return append(dst, end...)
}

// appendRedisString appends text as a JSON string, or as {"base64":…} if it is not UTF-8.
func (m *redisReader) appendRedisString(dst, text []byte) []byte {
	if utf8.Valid(text) {
		return format.AppendJSON(dst, text)
	}
	// Add the general clause first, so that the summary has the two clauses in this order.
	m.Report.Assume(collectionsClause)
	m.Report.Assume(`binary elements as {"base64":…}`)
	dst = append(dst, `{"base64":"`...)
	dst = base64.StdEncoding.AppendEncode(dst, text)
	return append(dst, `"}`...)
}

// appendScore appends a JSON number, or a string for the scores that JSON cannot hold.
func appendScore(dst []byte, score float64) []byte {
	text, err := json.Marshal(score)
	if err != nil {
		name := strings.TrimPrefix(strings.ToLower(fmt.Sprint(score)), "+") // inf or -inf, as Redis prints them
		return strconv.AppendQuote(dst, name)
	}
	return append(dst, text...)
}
