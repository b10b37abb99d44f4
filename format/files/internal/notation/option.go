package notation

import (
	"slices"
	"strings"
)

// An Option is the argument of --decimal or --dates. It may name the columns to convert:
//
//	dmy                  every column whose cells fit
//	sold,paid=dmy        only these two, which the input must have
//	sold,.paid=dmy       the input may lack paid
//	"Sold, on",paid=dmy  a name in quotes may have a comma
type Option struct {
	Notation
	names string // as they were typed, with the equals sign; empty if no column is named
}

// ParseOption splits the argument of a flag. It validates nothing; see IsValid.
func ParseOption(flag, argument string) Option {
	end := strings.LastIndexByte(argument, '=') + 1
	return Option{Notation{flag, argument[end:]}, argument[:end]}
}

// IsValid reports whether the flag has such a notation, and a name precedes any equals sign.
func (o Option) IsValid() bool {
	values := []string{".", ","}
	if o.Flag == DatesFlag {
		values = []string{"mdy", "dmy"}
	}
	return slices.Contains(values, o.Value) && (o.names == "" || len(o.namedColumns()) > 0)
}

// Argument returns the option as it is written after its flag.
func (o Option) Argument() string { return o.names + o.Value }

// A namedColumn is a column that an Option names.
type namedColumn struct {
	flag, name string
	isOptional bool // the name was written with a leading dot
	isFound    bool // the survey has met the column
}

func (o Option) namedColumns() (columns []namedColumn) {
	isQuoted := false
	endsName := func(r rune) bool {
		if r == '"' {
			isQuoted = !isQuoted
		}
		return r == ',' && !isQuoted
	}

	for text := range strings.FieldsFuncSeq(strings.TrimSuffix(o.names, "="), endsName) {
		name, isOptional := strings.CutPrefix(strings.TrimSpace(text), ".")
		columns = append(columns, namedColumn{flag: o.Flag, name: strings.ReplaceAll(name, `"`, ""), isOptional: isOptional})
	}
	return columns
}
