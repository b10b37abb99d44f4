package redis

import "strings"

// This file has the Redis commands that concern a key as a whole: its existence, type and expiry.
// Each is a method of Call (command.go), and c.Words[0] is the command's name. After c.fail, a Call
// changes no keys and its reply is discarded, so a command need not return early.

// del is DEL key... and UNLINK key...
func (c *Call) del() { c.count(c.remove) }

// exists is EXISTS key... and TOUCH key...
func (c *Call) exists() {
	c.count(func(key []byte) bool { return c.load(key).Exists })
}

// count calls f with each key of the command, and replies with how often it returned true.
func (c *Call) count(f func(key []byte) bool) {
	n := int64(0)
	for _, key := range c.Words[1:] {
		if f(key) {
			n++
		}
	}
	c.Reply.Int(n)
}

// typeOf is TYPE key.
func (c *Call) typeOf() {
	if c.load(c.Words[1]).Exists {
		c.Reply.Status("string")
	} else {
		c.Reply.Status("none")
	}
}

// expire is EXPIRE key seconds [NX|XX|GT|LT], and likewise PEXPIRE, EXPIREAT and PEXPIREAT. It
// replies 1 if it has set the expiry, and 0 if the key is missing or a condition is not met:
//
//	NX  the key has no expiry
//	XX  the key has an expiry
//	GT  the new expiry is later; a key without one counts as expiring last
//	LT  the new expiry is earlier
func (c *Call) expire() {
	is := map[string]bool{} // the options that were given
	for _, word := range c.Words[3:] {
		// A word may be huge, so copy only its start.
		option := strings.ToUpper(string(word[:min(len(word), 64)]))
		switch option {
		case "NX", "XX", "GT", "LT":
			is[option] = true
		default:
			c.fail(Error("ERR Unsupported option " + string(word[:min(len(word), 64)])))
		}
	}
	switch {
	case is["NX"] && len(is) > 1:
		c.fail(Error("ERR NX and XX, GT or LT options at the same time are not compatible"))
	case is["GT"] && is["LT"]:
		c.fail(Error("ERR GT and LT options at the same time are not compatible"))
	}

	// Derive the unit from the name: EXPIRE gives EX, PEXPIREAT gives PXAT, and so on.
	unit := strings.NewReplacer("PEXPIRE", "PX", "EXPIRE", "EX").Replace(c.name)
	at, old := c.moment(unit, c.Words[2]), c.load(c.Words[1])
	never := old.Expires == 0
	ok := old.Exists && !((is["NX"] && !never) || (is["XX"] && never) ||
		(is["GT"] && (never || at <= old.Expires)) || (is["LT"] && !never && at >= old.Expires))
	if ok {
		c.storeAs(Retimed, c.Words[1], old.Bytes, at)
	}
	c.Reply.Bool(ok)
}

// persist is PERSIST key. It removes the expiry, and replies whether there was one.
func (c *Call) persist() {
	old := c.load(c.Words[1])
	if old.Expires != 0 {
		c.storeAs(Retimed, c.Words[1], old.Bytes, 0)
	}
	c.Reply.Bool(old.Expires != 0)
}

// ttl is TTL key and PTTL key, which reply with the time that the key has left, and EXPIRETIME key
// and PEXPIRETIME key, which reply with the Unix time of its expiry. The P forms use milliseconds,
// and the others seconds. The reply is -2 if the key is missing, and -1 if it never expires.
func (c *Call) ttl() {
	v := c.load(c.Words[1])
	n := v.Expires
	if strings.HasSuffix(c.name, "TTL") {
		n = max(n-c.Now, 0)
	}
	if c.name[0] != 'P' {
		// Round to the nearest second. The simpler (n+500)/1000 could overflow.
		n = n/1000 + (n%1000+500)/1000
	}

	switch {
	case !v.Exists:
		n = -2
	case v.Expires == 0:
		n = -1
	}
	c.Reply.Int(n)
}
