package table

// A Sizer computes how large a table with some versions would be, without reading their values. It ignores the few hundred
// bytes that every table has.
type Sizer struct {
	block  blockBuilder // has no values
	values int          // bytes of the values that belong to block
	size   int64        // of the earlier blocks
}

// Add adds a version. The versions must come in the order of a Source.
func (s *Sizer) Add(v *Version) {
	if s.block.weight()+s.values+len(v.Key)+v.Size+VersionWeight > max(tableBlockSize, minBlockKeys*len(v.Key)) {
		s.endBlock()
	}
	withoutValue := *v
	withoutValue.Value = nil
	s.block.add(&withoutValue)
	s.values += v.Size
	s.block.cols[colValueEnd][s.block.len()-1] = uint64(s.values)
}

func (s *Sizer) endBlock() {
	if s.block.len() == 0 {
		return
	}
	bound := len(s.block.keys) / s.block.len()
	s.size += int64(s.block.keyRunSize() + s.values + blockEntrySize + bound)
	s.block.reset()
	s.values = 0
}

// Size returns the size of the table in bytes. Call it after the last Add.
func (s *Sizer) Size() int64 {
	s.endBlock()
	return s.size
}
