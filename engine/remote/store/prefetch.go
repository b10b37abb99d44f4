package store

import (
	"slices"

	"kvsh/engine"
)

// A command that reads many keys by name would need a round trip for each. So it announces them
// with Prefetch, and the transaction loads them in batches into its cache, t.fetched (read.go). To
// limit memory, it loads only about prefetchBytes at a time. The other keys stay pending until a
// read reaches one of them, and resumePrefetch then loads the next portion.
//
// An internal key (ikey) is the name of the column family, NUL, and the key.

// prefetchBytes is about how far a transaction fetches ahead of its reads.
const prefetchBytes = 8 << 20

// A prefetchState is the work that Prefetch leaves to later reads.
type prefetchState struct {
	// pending has the internal keys that were given to Prefetch, but have not been fetched yet.
	pending []string

	// single is the internal key of a Prefetch of only one key, or empty. It is worth no round trip
	// of its own, so beginWith adds it to the first read.
	single string

	// err is a failure of the server during a prefetch. The next fetch returns it, because asking
	// again would double the wait for a server that is gone.
	err error
}

// takeError returns and clears the error of the last prefetch.
func (p *prefetchState) takeError() error {
	err := p.err
	p.err = nil
	return err
}

// Prefetch fetches, in batches, keys of the column family that are about to be read. It is only a
// hint: a key can cause a conflict only once it is read, and errors are left to that read.
func (t *tx) Prefetch(keys []string) {
	if t.usable() != nil {
		return
	}

	ikeys := make([]string, 0, len(keys))
	for _, key := range keys {
		if engine.CheckKey(key) == nil {
			ikeys = append(ikeys, internalKey(t.family, key))
		}
	}
	if len(ikeys) == 1 {
		t.prefetch.single = ikeys[0]
		return
	}
	t.startPrefetch(ikeys)
}

// startPrefetch is Prefetch for internal keys.
func (t *tx) startPrefetch(ikeys []string) {
	pending, err := t.fetchAhead(ikeys)
	t.prefetch.pending = pending
	// Drop an error that only some of the keys may have caused, such as a damaged version. A read
	// of those keys will run into it again.
	if isAboutServer(err) && t.ctx.Err() == nil {
		t.prefetch.err = err
	}
}

// fetchAhead caches the first keys, about prefetchBytes of them, and returns the remaining keys.
func (t *tx) fetchAhead(ikeys []string) (remaining []string, err error) {
	cachedBytes := 0
	for len(ikeys) > 0 {
		if e, isCached := t.fetched.versions[ikeys[0]]; isCached {
			cachedBytes += cacheCost(&e)
			ikeys = ikeys[1:]
			continue
		}

		// fetch empties a full cache, which would evict the first keys before they are read.
		wouldEvict := cachedBytes > 0 && t.fetched.isFull()
		if cachedBytes > prefetchBytes || wouldEvict {
			return ikeys, nil
		}

		// This caches at least the first key of the batch, so the loop advances.
		batch := ikeys[:min(len(ikeys), pageKeys)]
		if err := t.fetch(batch, NeedFirst); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// resumePrefetch fetches the next pending keys if a read of ikey has arrived at them.
func (t *tx) resumePrefetch(ikey string) {
	if t.fetched.has(ikey) {
		return
	}
	i := slices.Index(t.prefetch.pending, ikey)
	if i < 0 {
		return
	}

	// A read-only transaction rarely returns to a key, so the earlier keys need not stay cached.
	if t.readOnly {
		t.fetched.reset()
	}
	t.startPrefetch(t.prefetch.pending[i:])
}
