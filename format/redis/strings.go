package redis

import (
	"errors"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// This file has the Redis commands that read and write string values. Each is a method of Call
// (command.go), which has already checked the number of words. c.Words[0] is the command's name.
//
// A Call remembers its first error, as a bufio.Writer does. After c.fail, or after a failure in
// c.load, c.store, c.integer or c.moment (which parses an expiry), the keys are no longer read or
// changed, and the reply is discarded. So a command need not check each step.

// noExpiry is the Value.Expires of a key that never expires.
const noExpiry = 0

// get is GET key.
func (c *Call) get() { c.value(c.load(c.Words[1])) }

// mget is MGET key...
func (c *Call) mget() {
	keys := c.Words[1:]
	c.Reply.Array(len(keys))
	for _, key := range keys {
		c.value(c.load(key))
	}
}

// strlen is STRLEN key.
func (c *Call) strlen() {
	value := c.load(c.Words[1])
	c.Reply.Int(int64(len(value.Bytes)))
}

// getRange is GETRANGE key first last.
func (c *Call) getRange() {
	first, last := c.integer(c.Words[2]), c.integer(c.Words[3])
	value := c.load(c.Words[1])
	c.Reply.Bulk(byteRange(value.Bytes, first, last))
}

// byteRange returns the bytes from first to last, inclusive. A negative index counts from the end.
// As in Redis, an index before the start means the first byte.
func byteRange(value []byte, first, last int64) []byte {
	// Check this first, because clamping could turn a reversed range into the first byte.
	if first < 0 && first > last {
		return nil
	}

	size := int64(len(value))
	if first < 0 {
		first = max(size+first, 0)
	}
	if last < 0 {
		last = max(size+last, 0)
	}
	last = min(last, size-1)
	if first > last {
		return nil
	}
	return value[first : last+1]
}

// set is SET key value [NX|XX] [GET] [KEEPTTL|EX time|PX time|EXAT time|PXAT time].
func (c *Call) set() {
	key, value := c.Words[1], c.Words[2]
	o, err := parseOptions(c.Words[3:], "NX", "XX", "GET", "KEEPTTL", "EX", "PX", "EXAT", "PXAT")
	if err != nil {
		c.fail(err)
		return
	}
	expires := int64(noExpiry)
	if o.hasExpiry() {
		expires = c.moment(o.expiryUnit, o.expiryTime)
	}

	var old Value
	if o.needsOldValue() {
		old = c.load(key)
	}
	if o.keepsTTL {
		expires = old.Expires
	}
	isRefused := (o.onlyIfMissing && old.Exists) || (o.onlyIfExists && !old.Exists)
	if !isRefused {
		c.store(key, value, expires)
	}

	switch {
	case o.returnsOld:
		c.value(old)
	case isRefused:
		c.Reply.Null()
	default:
		c.Reply.Status("OK")
	}
}

// getEx is GETEX key [PERSIST|EX time|PX time|EXAT time|PXAT time].
func (c *Call) getEx() {
	key := c.Words[1]
	o, err := parseOptions(c.Words[2:], "PERSIST", "EX", "PX", "EXAT", "PXAT")
	if err != nil {
		c.fail(err)
		return
	}

	value := c.load(key)
	switch {
	case o.hasExpiry() && value.Exists:
		c.storeAs(Retimed, key, value.Bytes, c.moment(o.expiryUnit, o.expiryTime))
	case o.removesTTL && value.Expires != noExpiry:
		c.storeAs(Retimed, key, value.Bytes, noExpiry)
	}
	c.value(value)
}

// options are the optional words of SET and GETEX.
type options struct {
	onlyIfMissing bool // NX
	onlyIfExists  bool // XX
	returnsOld    bool // GET
	keepsTTL      bool // KEEPTTL
	removesTTL    bool // PERSIST

	expiryUnit string // EX, PX, EXAT or PXAT
	expiryTime []byte // the word after the unit
}

func (o *options) hasExpiry() bool { return o.expiryUnit != "" }

func (o *options) needsOldValue() bool {
	isConditional := o.onlyIfMissing || o.onlyIfExists
	return isConditional || o.returnsOld || o.keepsTTL
}

// parseOptions returns ErrSyntax for a word that is not allowed, and for options that contradict
// each other. An option may be repeated, and then its last occurrence counts.
func parseOptions(words [][]byte, allowed ...string) (options, error) {
	var o options
	for len(words) > 0 {
		name := optionName(words[0])
		words = words[1:]
		if !slices.Contains(allowed, name) {
			return o, ErrSyntax
		}

		switch name {
		case "NX":
			o.onlyIfMissing = true
		case "XX":
			o.onlyIfExists = true
		case "GET":
			o.returnsOld = true
		case "KEEPTTL":
			o.keepsTTL = true
		case "PERSIST":
			o.removesTTL = true
		case "EX", "PX", "EXAT", "PXAT":
			hasOtherUnit := o.hasExpiry() && o.expiryUnit != name
			if hasOtherUnit || len(words) == 0 {
				return o, ErrSyntax
			}
			o.expiryUnit, o.expiryTime = name, words[0]
			words = words[1:]
		}
	}

	hasTwoConditions := o.onlyIfMissing && o.onlyIfExists
	hasTwoExpiries := o.hasExpiry() && (o.keepsTTL || o.removesTTL)
	if hasTwoConditions || hasTwoExpiries {
		return o, ErrSyntax
	}
	return o, nil
}

// optionName returns a word in upper case. A word may be huge, so it converts only enough bytes to
// tell the word from every option.
func optionName(word []byte) string {
	const maxSize = len("KEEPTTL") + 1
	return strings.ToUpper(string(word[:min(len(word), maxSize)]))
}

// setEx is SETEX key seconds value, and PSETEX key milliseconds value.
func (c *Call) setEx() {
	key, ttl, value := c.Words[1], c.Words[2], c.Words[3]
	unit := "EX"
	if c.name == "PSETEX" {
		unit = "PX"
	}
	c.store(key, value, c.moment(unit, ttl))
	c.Reply.Status("OK")
}

// setNX is SETNX key value.
func (c *Call) setNX() {
	key, value := c.Words[1], c.Words[2]
	isNew := !c.load(key).Exists
	if isNew {
		c.store(key, value, noExpiry)
	}
	c.Reply.Bool(isNew)
}

// mset is MSET key value [key value]...
func (c *Call) mset() {
	pairs := c.Words[1:]
	if len(pairs)%2 != 0 {
		c.fail(wrongWords(c.name))
		return
	}
	c.storePairs(pairs)
	c.Reply.Status("OK")
}

// msetNX is MSETNX key value [key value]... It sets nothing if any of the keys exists.
func (c *Call) msetNX() {
	pairs := c.Words[1:]
	if len(pairs)%2 != 0 {
		c.fail(wrongWords(c.name))
		return
	}
	for i := 0; i < len(pairs); i += 2 {
		if c.load(pairs[i]).Exists {
			c.Reply.Int(0)
			return
		}
	}
	c.storePairs(pairs)
	c.Reply.Int(1)
}

func (c *Call) storePairs(pairs [][]byte) {
	for i := 0; i < len(pairs); i += 2 {
		c.store(pairs[i], pairs[i+1], noExpiry)
	}
}

// getSet is GETSET key value.
func (c *Call) getSet() {
	key, value := c.Words[1], c.Words[2]
	c.value(c.load(key))
	c.store(key, value, noExpiry)
}

// getDel is GETDEL key.
func (c *Call) getDel() {
	key := c.Words[1]
	c.value(c.load(key))
	c.remove(key)
}

// append is APPEND key suffix.
func (c *Call) append() {
	key, suffix := c.Words[1], c.Words[2]
	old := c.load(key)
	if len(old.Bytes)+len(suffix) > c.MaxValue {
		c.fail(errTooLong)
		return
	}
	value := slices.Concat(old.Bytes, suffix)
	c.store(key, value, old.Expires)
	c.Reply.Int(int64(len(value)))
}

// setRange is SETRANGE key offset patch. It pads a value that is too short with NUL bytes.
func (c *Call) setRange() {
	key, offset, patch := c.Words[1], c.integer(c.Words[2]), c.Words[3]
	if offset < 0 {
		c.fail(Error("ERR offset is out of range"))
		return
	}
	old := c.load(key)
	if c.err != nil {
		// Do not allocate a value that may be huge and would not be stored.
		return
	}

	// An empty patch neither creates nor pads the value.
	if len(patch) == 0 {
		c.Reply.Int(int64(len(old.Bytes)))
		return
	}
	if offset > int64(c.MaxValue-len(patch)) {
		c.fail(errTooLong)
		return
	}

	value := make([]byte, max(len(old.Bytes), int(offset)+len(patch)))
	copy(value, old.Bytes)
	copy(value[offset:], patch)
	c.store(key, value, old.Expires)
	c.Reply.Int(int64(len(value)))
}

// incr is INCR key, and INCRBY key amount.
func (c *Call) incr() { c.add(c.amount()) }

// decr is DECR key, and DECRBY key amount.
func (c *Call) decr() {
	amount := c.amount()
	if amount == math.MinInt64 {
		c.fail(Error("ERR decrement would overflow"))
		return
	}
	c.add(-amount)
}

// amount returns the amount of INCRBY or DECRBY, or 1 for INCR and DECR.
func (c *Call) amount() int64 {
	if len(c.Words) > 2 {
		return c.integer(c.Words[2])
	}
	return 1
}

// add adds to the integer in the command's key, and replies with the sum. A missing key is 0.
func (c *Call) add(amount int64) {
	key := c.Words[1]
	old := c.load(key)
	var number int64
	if old.Exists {
		number = c.integer(old.Bytes)
	}

	isTooHigh := amount > 0 && number > math.MaxInt64-amount
	isTooLow := amount < 0 && number < math.MinInt64-amount
	if isTooHigh || isTooLow {
		c.fail(Error("ERR increment or decrement would overflow"))
		return
	}
	sum := number + amount
	c.storeAs(causeOfSum(amount == 0), key, strconv.AppendInt(nil, sum, 10), old.Expires)
	c.Reply.Int(sum)
}

// causeOfSum returns the Cause of a value to which an amount was added.
func causeOfSum(isAmountZero bool) Cause {
	if isAmountZero {
		return Replaced
	}
	return Incremented
}

// For INCRBYFLOAT, Redis calculates with the 80-bit floating-point numbers of Intel processors.
// These limits make a big.Float give the same results.
const (
	mantissaBits = 64
	maxExponent  = 16384
	minExponent  = -16445

	floatTextLimit = 5 << 10 // the text of a number must have fewer bytes
	floatDecimals  = 17      // a result is rounded to so many digits after the point
)

// incrFloat is INCRBYFLOAT key amount. A missing key is 0.
func (c *Call) incrFloat() {
	const errNotFinite Error = "ERR increment would produce NaN or Infinity"

	key := c.Words[1]
	old := c.load(key)
	amount := c.float(c.Words[2])
	number := new(big.Float)
	if old.Exists {
		number = c.float(old.Bytes)
	}

	// This check comes first, because Add panics for infinities with different signs.
	if number.IsInf() || amount.IsInf() {
		c.fail(errNotFinite)
		return
	}
	sum := number.Add(number, amount)
	if sum.IsInf() || sum.MantExp(nil) > maxExponent {
		c.fail(errNotFinite)
		return
	}

	text := formatFloat(sum)
	c.storeAs(causeOfSum(amount.Sign() == 0), key, []byte(text), old.Expires)
	c.Reply.Text(text)
}

// float parses a number. If the text is invalid, it fails the command and returns 0.
func (c *Call) float(text []byte) *big.Float {
	number, ok := parseFloat(text)
	if !ok {
		c.fail(Error("ERR value is not a valid float"))
		return new(big.Float)
	}
	return number
}

// parseFloat parses an infinity, or a number within the range that Redis has.
func parseFloat(text []byte) (number *big.Float, ok bool) {
	if len(text) >= floatTextLimit {
		return nil, false
	}

	// Package strconv checks the syntax, because package big also accepts forms such as 0b101.
	rounded, err := strconv.ParseFloat(string(text), 64)
	if errors.Is(err, strconv.ErrSyntax) || math.IsNaN(rounded) {
		return nil, false
	}
	number, _, err = big.ParseFloat(string(text), 0, mantissaBits, big.ToNearestEven)
	if err != nil {
		return nil, false
	}

	exponent := number.MantExp(nil)
	isInRange := minExponent <= exponent && exponent <= maxExponent
	return number, number.IsInf() || isInRange
}

// formatFloat returns a number without an exponent and without trailing zeros.
func formatFloat(number *big.Float) string {
	text := number.Text('f', floatDecimals)
	text = strings.TrimRight(text, "0")
	text = strings.TrimSuffix(text, ".")
	if text == "-0" {
		return "0"
	}
	return text
}
