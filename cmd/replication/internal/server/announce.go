package server

import "kvsh/cmd/internal/prefetch"

// announceKeys lets a store on a server fetch all keys of a command in one round trip.
func (c *conn) announceKeys(r *request) {
	step := 1
	switch r.name {
	case "MGET", "EXISTS", "TOUCH", "DEL", "UNLINK", "WATCH":
	case "MSET", "MSETNX":
		step = 2
	default:
		return
	}
	tx, _ := c.family(c.db) // The command reports the error.
	if indexed, ok := tx.(indexedTx); ok {
		tx = indexed.Tx
	}
	if _, ok := tx.(prefetch.Tx); !ok {
		return
	}
	var keys []string
	for i := 1; i < len(r.words); i += step {
		keys = append(keys, string(r.words[i]))
	}
	prefetch.Keys(tx, keys)
}
