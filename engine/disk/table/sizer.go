package table

// A Sizer estimates how large an uncompressed table with some versions would be. It divides them
// into blocks much as a Writer does, but needs only the sizes of their values. It includes the
// parity. The zero value is ready to use.
type Sizer struct {
	block  blockBuilder // the current block, without its values
	values int          // the total size of the values that block would have
	size   int64        // the total size of the earlier blocks
}

// Add adds a version. The versions must come in the order of a Source.
func (s *Sizer) Add(v *Version) {
	if s.block.weight()+s.values+len(v.Key)+v.Size+VersionWeight > max(tableBlockSize, minBlockKeys*len(v.Key)) {
		s.endBlock()
	}

	withoutValue := *v
	withoutValue.Value = nil
	s.block.add(&withoutValue)

	// Store where the value would really end, because the ends affect the size of the block's
	// metadata.
	s.values += v.Size
	s.block.cols[colValueEnd][s.block.len()-1] = uint64(s.values)
}

// AddTable adds all versions of an uncompressed table, without reading them.
func (s *Sizer) AddTable(t *Table) { s.size += t.topOff - tableHeaderSize }

func (s *Sizer) endBlock() {
	if s.block.len() == 0 {
		return
	}
	// The index has an entry and a key for each block. Assume that this key has the average length.
	bound := len(s.block.keys) / s.block.len()
	s.size += int64(s.block.keyRunSize() + s.values + blockEntrySize + bound)
	s.block.reset()
	s.values = 0
}

// Size returns the size of the table in bytes, or 0 if there is no version. Call it after the last
// Add.
func (s *Sizer) Size() int64 {
	s.endBlock()
	if s.size == 0 {
		return 0
	}
	const ends = 320 // about the size of the header, the top index, the properties and the footer
	return sizeWithParity(sectorsUpTo(s.size + ends))
}
