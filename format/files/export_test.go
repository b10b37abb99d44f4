package files

const (
	AboveHeader      = aboveHeader
	ByteOrderMark    = byteOrderMark
	MaxCacheSize     = maxCacheSize
	MaxCommentedSize = maxCommentedSize
	MaxYAMLDepth     = maxYAMLDepth
	MaxYAMLSize      = maxYAMLSize
	ReadSize         = readSize
	RepeatedHeader   = repeatedHeader
	SampleRows       = sampleRows
	SampleSize       = sampleSize
	TrialSize        = trialSize
)

var (
	AppendLZF      = appendLZF
	ParseDecimal   = parseDecimal
	ParseExpiry    = parseExpiry
	UnpackIntset   = unpackIntset
	UnpackListpack = unpackListpack
	UnpackZiplist  = unpackZiplist
)

func (o ImportOptions) With(flags []string) ImportOptions { return o.with(flags) }

func EditOf(s Suggestion) func([]byte) []byte { return s.edit }

func ConvertText(text []byte) ([]byte, bool, error) { return convertYAML(newJob(nil, options{}), text) }
