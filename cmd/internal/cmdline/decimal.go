package cmdline

import (
	"cmp"
	"strings"

	"github.com/spf13/pflag"
)

// A decimalValue is the value of an integer flag. It reads plain digits as decimal, whereas pflag takes 0010 for octal. Other
// spellings, such as 0x10 and 1_000, are left to pflag.
type decimalValue struct{ pflag.Value }

// useDecimal gives f a decimalValue if it is an integer flag.
func useDecimal(f *pflag.Flag) {
	switch strings.TrimPrefix(f.Value.Type(), "u") {
	case "int", "int8", "int16", "int32", "int64":
		f.Value = decimalValue{f.Value}
	}
}

func (v decimalValue) Set(text string) error {
	digits := strings.TrimLeft(text, "+-")
	if digits == "" || strings.Trim(digits, "0123456789") != "" {
		return v.Value.Set(text)
	}

	// Strip the leading zeros, but keep the sign, and one digit if the number is zero.
	sign := strings.TrimSuffix(text, digits)
	return v.Value.Set(sign + cmp.Or(strings.TrimLeft(digits, "0"), "0"))
}
