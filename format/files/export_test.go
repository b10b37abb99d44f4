package files

const (
	AboveHeader    = aboveHeader
	RepeatedHeader = repeatedHeader
	SampleRows     = sampleRows
	SampleSize     = sampleSize
	TrialSize      = trialSize
)

var ParseDecimal = parseDecimal

func (o ImportOptions) With(flags []string) ImportOptions { return o.with(flags) }
