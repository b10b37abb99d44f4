package table

// These are the byte offsets of the fields in the fixed-size parts of a table. The format is
// described in table.go, and the names follow man/kvsh-format.5. "Sum" stands for a CRC-32, "Top"
// for the top index, and "Prop" for the properties.

// The header. It begins with Magic.
const (
	headerVersionAt  = 8
	headerFlagsAt    = 12
	headerIDAt       = 16
	headerDatabaseAt = 24
	headerCreatedAt  = 40
	headerKindAt     = 48
	headerCopyAt     = 52
	headerChecksumAt = 60
)

// The footer. It begins with the offset of its own end.
const (
	footerIDAt         = 8
	footerTopAt        = 16
	footerTopLengthAt  = 24
	footerTopSumAt     = 32
	footerPropLengthAt = 36
	footerPropSumAt    = 40
	footerHeadSumAt    = 44
	footerVersionAt    = 48
	footerChecksumAt   = 52
	footerMagicAt      = 56
)

// The description of a page in the top index. It begins with the offset of the page. A bound is the
// key and revision that separate a page or a block from the next one.
const (
	pageLengthAt = 8
	pageSumAt    = 12
	pageBlocksAt = 16 // the number of blocks in all earlier pages
	pageBoundAt  = 24
)

// The description of a block in a page. It begins with the offset of the key run. "Key" and "Val"
// are the two runs of the block. "Stored" is the length of a run in the file, and "Length" is its
// length before compression.
const (
	blockKeyStoredAt = 8
	blockKeyLengthAt = 12
	blockValStoredAt = 16
	blockValLengthAt = 20
	blockKeySumAt    = 24
	blockValSumAt    = 28
	blockVersionsAt  = 32 // the number of versions
	blockBoundAt     = 36
	blockKeyCodecAt  = 48
	blockValCodecAt  = 49
	blockZerosAt     = 50 // two reserved bytes
)

const (
	// A bound has a revision of 8 bytes, followed by the offset at which its key ends.
	boundKeyEndAt = 8

	// A page and the top index begin with the number of their descriptions, which has this size.
	countSize = 4
)
