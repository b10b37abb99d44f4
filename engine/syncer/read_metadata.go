package syncer

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"strings"

	"kvsh/engine"
)

// This file implements the two calls of a full comparison. Both ends first compute checksums over
// ranges of their sync metadata (sums), and then list the metadata in the ranges that differ
// (list). The metadata is sorted by id, which is derived from the name of its key.

// sums returns the checksums of consecutive ranges that cover all ids. The first end to be asked
// gets no peerSums, and chooses the ranges. The second end uses the ranges of peerSums.
func (s *storeEnd) sums(ctx context.Context, peerSums []rangeChecksum) ([]rangeChecksum, error) {
	if err := s.prepare(ctx); err != nil {
		return nil, err
	}

	var sums []rangeChecksum
	err := s.View(ctx, func(tx engine.Tx) (err error) {
		if len(peerSums) == 0 {
			sums, err = sumNewRanges(tx)
		} else {
			sums, err = sumPeerRanges(tx, peerSums)
		}
		return err
	})
	return sums, err
}

// sumNewRanges returns a checksum for every keysPerRange entries that have a version.
func sumNewRanges(tx engine.Tx) ([]rangeChecksum, error) {
	var sums []rangeChecksum
	var current rangeChecksum
	var hasher entryHasher
	for meta, err := range scanMetadata(tx, idRange{}) {
		if err != nil {
			return nil, err
		}
		if !meta.hasVersion() {
			continue
		}

		if current.count == keysPerRange {
			current.to = strings.Clone(meta.id)
			sums = append(sums, current)
			current = rangeChecksum{}
		}
		hasher.addTo(&current, &meta)
	}
	return append(sums, current), nil
}

// sumPeerRanges returns a checksum for each range of peerSums. The last range has no upper bound.
func sumPeerRanges(tx engine.Tx, peerSums []rangeChecksum) ([]rangeChecksum, error) {
	sums := make([]rangeChecksum, len(peerSums))
	last := len(sums) - 1
	for i := range last {
		sums[i].to = peerSums[i].to
	}

	current := 0
	var hasher entryHasher
	for meta, err := range scanMetadata(tx, idRange{}) {
		if err != nil {
			return nil, err
		}
		if !meta.hasVersion() {
			continue
		}

		for current < last && meta.id >= sums[current].to {
			current++
		}
		hasher.addTo(&sums[current], &meta)
	}
	return sums, nil
}

// An entryHasher hashes metadata entries. It reuses one buffer for all of them.
type entryHasher struct{ buf []byte }

// addTo adds the id and the version of an entry to a checksum. The rest of the metadata is left
// out, because fields such as the revision differ between stores that hold the same write.
func (h *entryHasher) addTo(sum *rangeChecksum, meta *keyedMetadata) {
	h.buf = append(h.buf[:0], meta.id...)
	h.buf = binary.BigEndian.AppendUint64(h.buf, uint64(meta.stamp))
	h.buf = binary.BigEndian.AppendUint64(h.buf, meta.tieBreaker)
	hash := sha256.Sum256(h.buf)

	sum.hash[0] += binary.BigEndian.Uint64(hash[:])
	sum.hash[1] += binary.BigEndian.Uint64(hash[8:])
	sum.count++
}

// list returns the entries in a range that have a version, or as many as fit in one page.
func (s *storeEnd) list(ctx context.Context, ids idRange) (metadataPage, error) {
	if err := s.prepare(ctx); err != nil {
		return metadataPage{}, err
	}

	var page metadataPage
	err := s.View(ctx, func(tx engine.Tx) error {
		page = metadataPage{}
		size := 0
		for meta, err := range scanMetadata(tx, ids) {
			if err != nil {
				return err
			}

			// A comparison needs only the id, and not the name of a long key.
			meta.keyRef = keyRef{id: strings.Clone(meta.id)}
			size += len(meta.id)
			if isPageFull(len(page.entries), size) {
				page.next = meta.id
				break
			}
			if meta.hasVersion() {
				page.entries = append(page.entries, meta)
			}
		}
		return nil
	})
	return page, err
}

// isPageFull reports whether a page of count entries has no room for another one. size is the
// length of their ids, including the id of that next entry.
func isPageFull(count, size int) bool {
	return count == maxKeys || (count > 0 && size > maxBytes)
}
