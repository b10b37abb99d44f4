package server

import (
	"hash/fnv"

	"kvsh/engine"
	"kvsh/format/redis"
)

// A cursors remembers to which keys the cursors of SCAN belong. A cursor is a hash of the last key that was returned, so any
// number of scans can begin and never end. If a cursor is forgotten, all keys are searched for it.
type cursors struct {
	newer, older map[uint64]string // guarded by Server.mu
	size         int               // of the keys in newer
}

// maxCursorSize is about how many bytes of keys newer has.
const maxCursorSize = 4 << 20

// cursorOf returns the cursor of a key. It has 53 bits, as the numbers of JavaScript.
func cursorOf(key string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(key))
	return max(h.Sum64()>>11, 1)
}

// keepCursor returns the cursor of a page that ends with a key.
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
	s.cursors.size += len(key) + 64 // of the map
	return id
}

// after returns the key at which the page after a cursor begins.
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
