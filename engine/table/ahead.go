package table

import "runtime/debug"

const (
	aheadCount = 2048    // versions of a batch
	aheadBytes = 1 << 20 // a batch ends when its keys and values have this size
)

// An aheadSource reads another source in a goroutine of its own. So one processor reads and merges
// versions, while another one writes them. There are two batches: one is filled while the caller
// goes through the other.
type aheadSource struct {
	src   Source
	next  func()         // runs before a batch is filled; the caller has finished with all batches but the last
	free  chan []Version // empty batches
	ready chan []Version // filled ones; closed at the end of src
	e     error          // of src; valid after ready is closed

	batch []Version // the caller goes through it
	i     int       // index of the current version

	touched byte // stops the compiler from removing the reads in touch
}

// readAhead returns a source that yields the versions of src. The slices of src must be valid until it is closed.
func readAhead(src Source, next func()) Source {
	s := &aheadSource{src: src, next: next, free: make(chan []Version, 2), ready: make(chan []Version, 2), i: -1}
	s.free <- make([]Version, 0, aheadCount)
	s.free <- make([]Version, 0, aheadCount)
	go s.read()
	return s
}

// read fills batches until the end of src, or until free is closed.
func (s *aheadSource) read() {
	defer close(s.ready)
	defer CatchFault(&s.e, debug.SetPanicOnFault(true))
	for batch := range s.free {
		s.next()
		for size := 0; len(batch) < aheadCount && size < aheadBytes; {
			if !s.src.Next() {
				s.ready <- batch
				s.e = s.src.Err()
				return
			}
			v := s.src.Cur()
			batch = append(batch, *v)
			size += len(v.Key) + len(v.Value)
		}
		s.ready <- batch
	}
}

func (s *aheadSource) Next() bool {
	for s.i++; s.i >= len(s.batch); s.i = 0 {
		if s.batch != nil {
			s.free <- s.batch[:0]
		}
		if s.batch = <-s.ready; s.batch == nil {
			return false
		}
	}
	if s.i%touchAhead == 0 {
		s.touch()
	}
	return true
}

// touch does for the next versions what arenaSource.touch does. The goroutine that has read them usually runs on another
// processor, so they are not in the cache of this one.
func (s *aheadSource) touch() {
	sum := byte(0)
	next := s.batch[s.i:min(s.i+touchAhead, len(s.batch))]
	for i := range next {
		v := &next[i]
		sum += v.Key[0]
		if n := len(v.Value); n > 0 {
			sum += v.Value[n/2] + v.Value[n-1]
		}
	}
	s.touched += sum
}

func (s *aheadSource) Cur() *Version { return &s.batch[s.i] }
func (s *aheadSource) Err() error    { return s.e }

func (s *aheadSource) Close() {
	close(s.free)
	for range s.ready { // until read has returned
	}
	s.src.Close()
}
