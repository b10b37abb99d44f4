package repl

import "strings"

// A viCommand is a command of vi's command mode: [count] [operator [count]] key [argument].
type viCommand struct {
	count    int  // 0: none was typed
	operator rune // d, c, y, or 0
	key      rune // a motion or an action; after an operator also i or a for a text object, or the operator again
	argument rune // the character to find or to replace with, or the kind of text object
}

// maxCount is the largest count. Larger ones are reduced to it.
const maxCount = 9999

func (c viCommand) times() int { return max(c.count, 1) }

// parseVi parses the keys typed so far. complete is false if the command needs more keys.
func parseVi(keys []rune) (c viCommand, complete bool) {
	c.count, keys = parseCount(keys)
	if len(keys) > 0 && strings.ContainsRune("dcy", keys[0]) {
		var count int
		c.operator = keys[0]
		count, keys = parseCount(keys[1:])
		if count > 0 {
			c.count = min(c.times()*count, maxCount)
		}
	}
	if len(keys) == 0 {
		return c, false
	}
	c.key = keys[0]
	if strings.ContainsRune("fFtTr", c.key) || c.operator != 0 && (c.key == 'i' || c.key == 'a') {
		if len(keys) == 1 {
			return c, false
		}
		c.argument = keys[1]
	}
	shorthand := strings.IndexRune("xXsSDCY", c.key)
	if shorthand >= 0 && c.operator == 0 {
		long := [...]string{"dl", "dh", "cl", "cc", "d$", "c$", "y$"}[shorthand]
		c.operator, c.key = rune(long[0]), rune(long[1])
	}
	return c, true
}

// parseCount parses the count at the start of keys. A leading 0 is not a count, but a motion.
func parseCount(keys []rune) (count int, rest []rune) {
	for len(keys) > 0 && keys[0] >= '0' && keys[0] <= '9' && (count > 0 || keys[0] != '0') {
		count = min(count*10+int(keys[0]-'0'), maxCount)
		keys = keys[1:]
	}
	return count, keys
}

// awaitsArgument reports whether the next key is the argument of an incomplete command.
func awaitsArgument(keys []rune) bool {
	c, _ := parseVi(keys)
	return c.key != 0
}
