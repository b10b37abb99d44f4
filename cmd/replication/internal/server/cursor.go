package server

import (
	"hash/fnv"

	"kvsh/engine"
	"kvsh/format/redis"
)

// SCAN returns keys in order, a page at a time, so the next page begins after the last key of the
// previous one. But a Redis cursor is a number and cannot hold that key. So the cursor is a hash of
// the key, and the server caches the mapping from hashes back to keys.
//
// Clients never close a scan, so the cache must be able to forget. If a cursor is not in the cache,
// the server scans the database for a key with that hash. That fails if the key has been deleted.

// cursors is the cache from cursors to keys. It has two generations: when newer is full, it becomes
// older, and the previous older is dropped. It is guarded by Server.mu.
type cursors struct {
	newer, older map[uint64]string
	size         int // the estimated memory of newer, in bytes
}

// maxCursorSize is the size in bytes beyond which a generation is full.
const maxCursorSize = 4 << 20

// cursorOf returns the cursor of a key. It has 53 bits, so that a JavaScript number holds it
// exactly. It is never 0, because 0 means the start or the end of a scan.
func cursorOf(key string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(key))
	return max(h.Sum64()>>11, 1)
}

// keepCursor caches and returns the cursor of a page whose last key is key.
func (s *Server) keepCursor(key string) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := cursorOf(key)
	if _, known := s.cursors.newer[id]; known {
		return id
	}

	if s.cursors.newer == nil || s.cursors.size > maxCursorSize {
		s.cursors = cursors{newer: make(map[uint64]string), older: s.cursors.newer}
	}
	s.cursors.newer[id] = key
	s.cursors.size += len(key) + 64 // 64 estimates the overhead of a map entry.
	return id
}

// after returns the inclusive lower bound of the page that follows the cursor id: the cursor's key
// plus a zero byte, which is the smallest key after it. The cursor 0 starts at the first key.
func (c *conn) after(id uint64) (from string, err error) {
	if id == 0 {
		return "", nil
	}

	c.mu.Lock()
	key, known := c.cursors.newer[id]
	if !known {
		key, known = c.cursors.older[id]
	}
	c.mu.Unlock()
	if known {
		return key + "\x00", nil
	}

	for key, err := range c.scanKeys(c.db, engine.Range{}) {
		if err != nil {
			return "", err
		}
		if cursorOf(key) == id {
			return key + "\x00", nil
		}
	}
	return "", redis.Error("ERR invalid cursor: its key was deleted long ago")
}
