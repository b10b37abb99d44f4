package syncer

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"strings"

	"kvsh/engine"
)

func (s *storeEnd) sums(ctx context.Context, peerSums []rangeChecksum) ([]rangeChecksum, error) {
	if err := s.prepare(ctx); err != nil {
		return nil, err
	}

	var sums []rangeChecksum
	err := s.View(ctx, func(tx engine.Tx) error {
		sums = nil
		var current rangeChecksum
		var buf []byte
		closeRange := func(to string) {
			current.to = strings.Clone(to)
			sums = append(sums, current)
			current = rangeChecksum{}
		}

		for meta, err := range scanMetadata(tx, idRange{}) {
			if err != nil {
				return err
			}
			if meta.stamp == 0 {
				continue
			}

			for len(sums) < len(peerSums)-1 && meta.id >= peerSums[len(sums)].to {
				closeRange(peerSums[len(sums)].to)
			}
			if len(peerSums) == 0 && current.count == keysPerRange {
				closeRange(meta.id)
			}

			buf = append(buf[:0], meta.id...)
			buf = binary.BigEndian.AppendUint64(buf, uint64(meta.stamp))
			buf = binary.BigEndian.AppendUint64(buf, meta.tieBreaker)
			hash := sha256.Sum256(buf)
			current.hash[0] += binary.BigEndian.Uint64(hash[:])
			current.hash[1] += binary.BigEndian.Uint64(hash[8:])
			current.count++
		}

		for len(sums) < len(peerSums)-1 {
			closeRange(peerSums[len(sums)].to)
		}
		closeRange("")
		return nil
	})
	return sums, err
}

// isPageFull reports whether a page of count notes has no room for another one. size includes the id of that next note.
func isPageFull(count, size int) bool {
	return count == maxKeys || (count > 0 && size > maxBytes)
}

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
			meta.keyRef = keyRef{id: strings.Clone(meta.id)} // a comparison does not need long names
			size += len(meta.id)
			if isPageFull(len(page.entries), size) {
				page.next = meta.id
				break
			}
			if meta.stamp != 0 {
				page.entries = append(page.entries, meta)
			}
		}
		return nil
	})
	return page, err
}

// read stores any missing notes before it returns, because a version must be durable before another copy sees it.
func (s *storeEnd) read(ctx context.Context, requests []readRequest) ([]item, error) {
	if err := s.prepare(ctx); err != nil {
		return nil, err
	}
	a, err := s.readItems(ctx, requests)
	if errors.Is(err, errReadPointGone) { // The round goes on with the newest writes, and the next round completes their transactions.
		s.readPoint = nil
		a, err = s.readItems(ctx, requests)
	}
	if err != nil {
		return nil, err
	}
	items, err := s.storeMissingMetadata(ctx, a)
	if err == nil && !s.forOldClient {
		s.addAuthors(ctx, items, requests)
	}
	return items, err
}

// asksForLoser reports whether a request is for a write that loses at the other end. The wire has no such flag, but every release
// reads the losers of the second end before it puts anything there, and the contested winners afterwards.
func (s *storeEnd) asksForLoser(r *readRequest) bool {
	return r.isLoser || (r.mayConflict && !s.hasReceived)
}
