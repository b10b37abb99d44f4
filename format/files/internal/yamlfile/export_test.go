package yamlfile

import "kvsh/format/files/internal/codec"

const (
	MaxYAMLDepth = maxYAMLDepth
	MaxYAMLSize  = maxYAMLSize
)

func ConvertText(text []byte) ([]byte, bool, error) {
	return convertYAML(codec.NewJob(nil, &codec.Options{}), text)
}
