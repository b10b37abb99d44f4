package redisfile

import (
	"bytes"
	"slices"
	"strings"

	"kvsh/format/files/internal/codec"
	"kvsh/format/redis"
)

// A seed file for redis-cli has one command per line, such as HSET user:1 name Ann. kvsh cannot import it, and recognizes it
// only to explain a refusal, or to warn if it passes for a table.

// otherSeedCommands are the usual commands of a seed file that package redis does not implement.
const otherSeedCommands = `HSET HMSET HSETNX HINCRBY HDEL LPUSH RPUSH SADD ZADD ZINCRBY XADD GEOADD PFADD SETBIT
	SELECT FLUSHDB FLUSHALL MULTI EXEC JSON.SET FT.CREATE FT.SUGADD TS.CREATE TS.ADD BF.ADD`

// LooksLikeCLI reports whether most of the first lines of text are Redis commands that write.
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
			hasValues = hasValues || (len(arguments) > 0 && !bytes.EqualFold(name, []byte("SELECT"))) // SQL has SELECT too
		}
		lines++
		if lines == maxLines {
			break
		}
	}
	return hasValues && commands > lines/2
}

func isSeedCommand(word string) bool {
	name := strings.ToUpper(word)
	if word != name && word != strings.ToLower(word) { // prose, such as "Set the table"
		return false
	}
	if c, ok := redis.Find(name); ok {
		return c.Writes
	}
	return slices.Contains(strings.Fields(otherSeedCommands), name)
}
