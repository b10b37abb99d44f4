package field

// A Budget bounds the memory of many summaries together. When they outgrow it, each keeps less, and more of their
// figures become estimates. The zero Budget is ready to use.
type Budget struct {
	summaries []*Summary
	halvings  uint // how often the limits of the summaries were halved
	unchecked int  // bytes of values that were added since the last check
}

const (
	budgetBytes    = 40 << 20
	checkInterval  = 256 << 10 // bytes of values
	budgetedSample = 1 << 16
	maxHalvings    = 9
)

// NewSummary returns a Summary that shares the budget.
func (b *Budget) NewSummary() *Summary {
	s := &Summary{budget: b}
	s.shrink()
	b.summaries = append(b.summaries, s)
	return s
}

// charge notes that a value of the given size was added to a summary.
func (b *Budget) charge(size int) {
	b.unchecked += size
	if b.unchecked < checkInterval {
		return
	}
	b.unchecked = 0
	for b.halvings < maxHalvings && b.used() > budgetBytes {
		b.halvings++
		for _, s := range b.summaries {
			s.shrink()
		}
	}
}

// used estimates the bytes that the summaries hold.
func (b *Budget) used() (bytes int) {
	for _, s := range b.summaries {
		bytes += 8*(cap(s.Numbers.sample)+cap(s.Times.sample)) + 24*len(s.hashes) + 80*len(s.counts.entries) + len(s.counts.texts)
	}
	return bytes
}
