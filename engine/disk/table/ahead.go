package table

import "runtime/debug"

// A batch ends when it reaches either of these limits.
const (
	aheadCount = 2048    // versions
	aheadBytes = 1 << 20 // bytes of keys and values
)

// An aheadSource reads another source in a goroutine of its own, so that one processor can read and
// merge versions while another writes them. Two batches of versions circulate between the
// goroutines: read fills one while the caller of Next consumes the other.
//
//	free --> read --> ready --> Next --> free
type aheadSource struct {
	src   Source
	next  func()         // see readAhead
	free  chan []Version // empty batches
	ready chan []Version // filled batches; closed when read returns
	e     error          // the error of src; valid after ready is closed

	batch []Version // the batch that the caller is consuming
	i     int       // the index in batch of the current version

	touched byte // stops the compiler from removing the reads in touch
}

// readAhead returns a source that yields the versions of src, and takes over closing src. The
// batches do not copy keys or values, so the slices of src must be valid until it is closed.
//
// The reading goroutine calls next before it fills a batch. By then the caller has finished with
// all batches except the one that was filled last, so next may release the memory of the earlier
// ones.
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
	// When the batch is used up, hand it back and wait for the next one. The last batch may be
	// empty, and a nil batch means that ready is closed.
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

// touch reads a few bytes of each of the next versions, so that the processor loads them into its
// cache together (see arenaSource.touch). The goroutine that filled the batch usually runs on
// another processor, so the versions are not in this processor's cache yet.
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

// Close stops the reading goroutine, waits until it has closed ready, and then closes src.
func (s *aheadSource) Close() {
	close(s.free)
	for range s.ready {
	}
	s.src.Close()
}
