package redis

import "strings"

func (c *Call) del() { c.count(c.remove) }

func (c *Call) exists() {
	c.count(func(key []byte) bool { return c.load(key).Exists })
}

// count answers for how many keys f returns true.
func (c *Call) count(f func(key []byte) bool) {
	n := int64(0)
	for _, key := range c.Words[1:] {
		if f(key) {
			n++
		}
	}
	c.Reply.Int(n)
}

func (c *Call) typeOf() {
	if c.load(c.Words[1]).Exists {
		c.Reply.Status("string")
	} else {
		c.Reply.Status("none")
	}
}

// expire is EXPIRE key seconds [NX|XX|GT|LT], and its siblings.
func (c *Call) expire() {
	is := map[string]bool{}
	for _, word := range c.Words[3:] {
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

	unit := strings.NewReplacer("PEXPIRE", "PX", "EXPIRE", "EX").Replace(c.name)
	at, old := c.moment(unit, c.Words[2]), c.load(c.Words[1])
	never := old.Expires == 0
	ok := old.Exists && !((is["NX"] && !never) || (is["XX"] && never) ||
		(is["GT"] && (never || at <= old.Expires)) || (is["LT"] && !never && at >= old.Expires))
	if ok {
		c.store(c.Words[1], old.Bytes, at)
	}
	c.Reply.Bool(ok)
}

func (c *Call) persist() {
	old := c.load(c.Words[1])
	if old.Expires != 0 {
		c.store(c.Words[1], old.Bytes, 0)
	}
	c.Reply.Bool(old.Expires != 0)
}

// ttl is TTL and PTTL, which answer how long the key still exists, and EXPIRETIME and PEXPIRETIME.
func (c *Call) ttl() {
	v := c.load(c.Words[1])
	n := v.Expires
	if strings.HasSuffix(c.name, "TTL") {
		n = max(n-c.Now, 0)
	}
	if c.name[0] != 'P' {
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
