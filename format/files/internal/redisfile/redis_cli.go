package redisfile

import (
	"bytes"
	"slices"
	"strings"

	"kvsh/format/files/internal/codec"
	"kvsh/format/redis"
)

// A seed file is a script for redis-cli with one command per line, such as HSET user:1 name Ann.
// kvsh cannot import it. It recognizes such a file only to explain why it is refused, or to warn if
// the file was read as a table.

// otherSeedCommands are the usual commands of a seed file that package redis does not implement.
const otherSeedCommands = `HSET HMSET HSETNX HINCRBY HDEL LPUSH RPUSH SADD ZADD ZINCRBY XADD GEOADD PFADD SETBIT
	SELECT FLUSHDB FLUSHALL MULTI EXEC JSON.SET FT.CREATE FT.SUGADD TS.CREATE TS.ADD BF.ADD`

// LooksLikeCLI reports whether text seems to be a seed file: most of its first lines, apart from
// blank lines and comments, begin with a Redis command that a seed file would use.
func LooksLikeCLI(text []byte) bool {
	const maxLines = 20
	lines, commands, hasValues := 0, 0, false
	for line := range bytes.Lines(bytes.TrimPrefix(text, []byte(codec.ByteOrderMark))) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		name, arguments, _ := bytes.Cut(line, []byte(" "))
		if isSeedCommand(string(name)) {
			commands++
			// Require at least one command with arguments. SELECT does not count, because SQL has
			// it too.
			hasValues = hasValues || (len(arguments) > 0 && !bytes.EqualFold(name, []byte("SELECT")))
		}
		lines++
		if lines == maxLines {
			break
		}
	}
	return hasValues && commands > lines/2
}

// isSeedCommand reports whether word is a string command that writes, or one of otherSeedCommands.
// A word in mixed case does not count, because it is probably prose, as in "Set the table".
func isSeedCommand(word string) bool {
	name := strings.ToUpper(word)
	if word != name && word != strings.ToLower(word) {
		return false
	}
	if c, ok := redis.Find(name); ok {
		return c.Writes
	}
	return slices.Contains(strings.Fields(otherSeedCommands), name)
}
