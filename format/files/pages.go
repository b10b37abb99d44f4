package files

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kvsh/format"
	"kvsh/format/field"
)

// These match the names of the members of a wrapper, as plainName returns them.
var (
	failureName  = lazyRegexp(`error|exception|fail|timedout|incomplete|partial`)
	nextPageName = lazyRegexp(`^(?:odata\.|has|is)?(?:more|next|continu|truncated|exceeded|after$|lastevaluatedkey)`)
	nextTimeName = lazyRegexp(`update|refresh|run|poll|sync|time|date`) // as in next_update, which is not a page
	totalName    = lazyRegexp(`^(?:odata\.)?(?:total|count|numfound|numbermatched|total(?:count|results|items|records|size|elements|features))$`)
)

// pages collects the signs that the wrappers of an API response do not hold all its records. Any page can report a failure.
// Only the last page can tell whether more records follow.
type pages struct {
	records    int64  // in all pages
	failure    string // the path of a member that reports a failure
	next       string // the path of a member of the latest page that points to another page
	total      int64  // the number of records that the latest page announces
	totalField string
}

// addPage inspects the current object, which is a wrapper around list.
func (m *jsonReader) addPage(list recordList) {
	m.pages = pages{records: m.pages.records, failure: m.pages.failure}
	for range (field.Value{Kind: field.List, Raw: list.array}).Elements() {
		m.pages.records++
	}
	// The records may themselves be a list named errors. But if the wrapper also has a member named data, as in GraphQL and
	// JSON:API, that list reports a failure.
	recordsPath := list.path
	if m.member("data") != nil && list.path[0] != "data" {
		recordsPath = nil
	}
	m.inspectPage(m.members, nil, recordsPath)
}

// inspectPage looks at the members of the object at path, apart from the member at recordsPath.
func (m *jsonReader) inspectPage(members []member, path, recordsPath []string) {
	for _, f := range members {
		name, inner := plainName(f), append(slices.Clone(path), f.name)
		switch {
		case isUnset(f.value), slices.Equal(inner, recordsPath):
		case failureName().MatchString(name):
			m.pages.failure = strings.Join(inner, ".")
		case nextPageName().MatchString(name) && !nextTimeName().MatchString(name):
			m.pages.next = strings.Join(inner, ".")
		case f.value[0] == '{' && len(path) < maxWrapperDepth:
			m.inspectPage(m.membersOf(f.value), inner, recordsPath)
		case totalName().MatchString(name):
			if total, err := strconv.ParseInt(string(f.value), 10, 64); err == nil && total > m.pages.total {
				m.pages.total, m.pages.totalField = total, strings.Join(inner, ".")
			}
		}
	}
}

// warning returns a warning if the input seems to be incomplete, and otherwise "".
func (p *pages) warning() string {
	const start = "the response may be incomplete: its field "
	switch {
	case p.failure != "":
		return start + format.QuoteStart([]byte(p.failure)) + " reports a failure"
	case p.next != "":
		return start + format.QuoteStart([]byte(p.next)) + " says that more records follow"
	case p.total > p.records:
		return start + fmt.Sprintf("%s announces %d records, but it has %d", format.QuoteStart([]byte(p.totalField)), p.total, p.records)
	}
	return ""
}

// isUnset reports whether a JSON value is null, false, zero or empty, or a word for success.
func isUnset(value []byte) bool {
	if len(value) > len(`"success"`) {
		return isEmptyArray(value)
	}
	switch strings.ToLower(string(value)) {
	case "null", "false", "0", `"0"`, `""`, "{}", `"ok"`, `"success"`:
		return true
	}
	return isEmptyArray(value)
}
