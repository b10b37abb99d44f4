package format

import (
	"slices"
	"strings"
)

// pairHeaders are the headers of two-column tables that could hardly be a setting. The first two
// are what mysql and psql print above their own settings.
var pairHeaders = []string{
	"variable_name,value", "name,setting", "id,name", "id,value", "key,value", "value,key",
	"name,value", "variable,value", "setting,value", "parameter,value", "option,value", "property,value",
}

// IsPairHeader reports whether an import takes a first row with these two cells for the header of a
// table of keys and values. The cells are well-known names, or have a common stem, as in
// option_name and option_value. In TSV without a header, Rows escapes the first byte of such a row.
func IsPairHeader(first, second string) bool {
	normalize := func(cell string) string {
		cell = strings.ToLower(strings.TrimSpace(cell))
		return strings.ReplaceAll(strings.TrimSuffix(cell, "_b64"), " ", "_")
	}
	joined := normalize(first) + "," + normalize(second)
	stem, _, _ := strings.Cut(joined, "_")
	hasCommonStem := joined == stem+"_name,"+stem+"_value" || joined == stem+"_key,"+stem+"_value"
	return hasCommonStem || slices.Contains(pairHeaders, joined)
}
