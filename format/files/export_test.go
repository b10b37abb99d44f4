package files

import "kvsh/format/files/internal/codec"

const (
	AboveHeader    = aboveHeader
	MaxYAMLDepth   = maxYAMLDepth
	MaxYAMLSize    = maxYAMLSize
	RepeatedHeader = repeatedHeader
	SampleRows     = sampleRows
	SampleSize     = sampleSize
	TrialSize      = trialSize
)

var ParseDecimal = parseDecimal

func (o ImportOptions) With(flags []string) ImportOptions { return o.with(flags) }

func ConvertText(text []byte) ([]byte, bool, error) {
	return convertYAML(codec.NewJob(nil, codec.Options{}), text)
}
