package server

import "kvsh/engine/remote/prefetch"

// announceKeys tells the store which keys a command such as MGET is about to read. A store on Redis
// or etcd then fetches them in batches, and not one by one. For other stores and commands, it does
// nothing.
func (c *conn) announceKeys(r *request) {
	step := 1 // the distance between keys among the arguments
	switch r.name {
	case "MGET", "EXISTS", "TOUCH", "DEL", "UNLINK", "WATCH":
	case "MSET", "MSETNX":
		step = 2 // Keys and values alternate.
	default:
		return
	}

	tx, _ := c.family(c.db) // The command reports the error.
	// The wrapper indexedTx would hide a Prefetch method of the transaction.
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
