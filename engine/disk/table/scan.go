package table

import (
	"bytes"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// A matchFeed searches a table in parallel for the keys that Query.Match accepts. The unit of work
// is a page of the index, with all of its blocks. Workers search different pages at the same time,
// and next returns the results in the order of the scan.
//
// A fixed number of tickets keeps the workers only a few pages ahead of the reader. So a feed needs
// little memory, and a scan that ends early wastes little work. A ticket is the pageHits into which
// a worker puts its result, and it goes around in a circle:
//
//	tickets --> work fills it --> slots --> next hands out its blocks --> tickets
type matchFeed struct {
	t     *Table
	o     Query
	first int // the page at which the scan starts; in reverse order, the highest
	count int // number of pages

	claimed atomic.Int64     // number of pages that workers have taken
	tickets chan *pageHits   // a worker needs a ticket for each page it takes
	slots   []chan *pageHits // the result of page i arrives in slot i modulo len(slots)
	quit    chan struct{}    // tells the workers to stop
	workers sync.WaitGroup   // the running workers

	// Only the goroutine that calls next uses the remaining fields.
	taken   int       // number of pages that next has received
	page    *pageHits // the last page that next has received
	block   int       // the next block of page
	started bool
}

// pageHits holds the matches in one page of the index.
type pageHits struct {
	blocks []blockHits // blocks with matches, in the order of the scan
	err    error       // the error that ended the search, or nil

	panicked any // what Query.Match panicked with, or nil
}

// blockHits holds the matches in one block.
type blockHits struct {
	block blockEntry
	run   KeyRun
	hits  []uint32 // the indexes in run of the matching versions
}

// If a range has at least matchFeedPages pages, several workers are faster than one. Each worker
// has ticketsPerWorker tickets, which limits how far the workers are ahead of the reader.
const (
	matchFeedPages   = 4
	maxMatchWorkers  = 8
	ticketsPerWorker = 2
)

// newMatchFeed returns a feed for o. It returns nil if a feed would not be faster: if the range is
// small, or if there is only one processor.
func (t *Table) newMatchFeed(o Query) *matchFeed {
	from, to := 0, t.top.n
	if o.Lo != nil {
		from = t.top.search(o.Lo, Newest)
	}
	if o.Hi != nil {
		to = min(to, t.top.search(o.Hi, Newest)+1)
	}

	workers := min(runtime.GOMAXPROCS(0), maxMatchWorkers)
	if to-from < matchFeedPages || workers < 2 {
		return nil
	}

	f := &matchFeed{t: t, o: o, first: from, count: to - from, quit: make(chan struct{})}
	if o.Reverse {
		f.first = to - 1
	}
	n := workers * ticketsPerWorker
	f.tickets = make(chan *pageHits, n)
	for range n {
		f.tickets <- &pageHits{}
		f.slots = append(f.slots, make(chan *pageHits, 1))
	}
	return f
}

// next returns the next block with matches. It returns nil at the end or after an error.
// The block is valid until the next call.
func (f *matchFeed) next() (*blockHits, error) {
	if !f.started {
		f.started = true
		for range len(f.slots) / ticketsPerWorker {
			f.workers.Go(f.work)
		}
	}

	for {
		if f.page != nil {
			if f.block < len(f.page.blocks) {
				f.block++
				return &f.page.blocks[f.block-1], nil
			}
			if f.page.panicked != nil {
				// Repeat the worker's panic in the caller's goroutine, where it can be recovered.
				panic(f.page.panicked)
			}
			if f.page.err != nil {
				return nil, f.page.err
			}
			f.tickets <- f.page
			f.page = nil
		}

		if f.taken == f.count {
			return nil, nil
		}
		if err := f.o.ended(); err != nil {
			return nil, err
		}
		f.page = <-f.slots[f.taken%len(f.slots)]
		f.taken++
		f.block = 0
	}
}

// close stops the workers and waits until none of them reads the table.
func (f *matchFeed) close() {
	close(f.quit)
	f.workers.Wait()
}

// work searches one page after the other. There are as many tickets as slots, and next returns a
// ticket only after the reader has finished with its page. So two pages never use the same slot at
// the same time.
func (f *matchFeed) work() {
	for {
		var p *pageHits
		select {
		case <-f.quit:
			return
		case p = <-f.tickets:
		}
		i := int(f.claimed.Add(1)) - 1
		if i >= f.count {
			return
		}
		f.find(i, p)
		f.slots[i%len(f.slots)] <- p
	}
}

// find sets p to the matches in the i-th page of the scan. It reads the blocks with a tableIter of
// its own, which it positions directly.
func (f *matchFeed) find(i int, p *pageHits) {
	it := tableIter{t: f.t, o: f.o, step: 1, pageNo: f.first + i}
	if f.o.Reverse {
		it.step, it.pageNo = -1, f.first-i
	}
	p.blocks = p.blocks[:0]
	defer func() { p.panicked = recover() }()
	defer CatchFault(&p.err, debug.SetPanicOnFault(true))

	if it.isPageHidden() {
		return
	}
	if p.err = f.t.page(it.pageNo, &it.page); p.err != nil {
		return
	}

	for b := range it.page.n {
		it.blockNo = b
		if f.o.Reverse {
			it.blockNo = it.page.n - 1 - b
		}
		if f.outside(&it) || it.isBlockHidden() {
			continue
		}

		// Reuse the hits slice that an earlier page has left in the spare capacity of p.blocks.
		if n := len(p.blocks); n < cap(p.blocks) {
			it.hits = p.blocks[: n+1 : n+1][n].hits
		}
		if !it.read() {
			p.err = it.e
			return
		}
		if len(it.hits) > 0 {
			p.blocks = append(p.blocks, blockHits{it.block, it.run, it.hits})
			it.hits = nil
		}
	}
}

// outside reports whether the index shows that the iterator's current block has no key in the range
// of the query. The keys of a block lie between the previous block's bound and its own.
func (f *matchFeed) outside(it *tableIter) bool {
	if bound, _ := it.page.bound(it.blockNo); bytes.Compare(bound, f.o.Lo) < 0 {
		return true
	}
	if it.blockNo == 0 || f.o.Hi == nil {
		return false
	}
	before, _ := it.page.bound(it.blockNo - 1)
	return bytes.Compare(before, f.o.Hi) >= 0
}
