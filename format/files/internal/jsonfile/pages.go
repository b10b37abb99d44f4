package jsonfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kvsh/format"
	"kvsh/format/field"
)

// pages collects the signs that the wrappers of an API response do not hold all its records. Any page can report a failure.
// Only the last page can tell whether more records follow.
type pages struct {
	count   int64
	records int64  // in all pages
	failure string // the path of a member that reports a failure
	latest  page
}

// A page is what one wrapper says about the other pages.
type page struct {
	next, cursor     string // the paths of members that point to another page
	saysIsLast       bool   // a member such as has_more is unset, which overrules a cursor
	reachesTotal     bool   // the input has all the announced records, as when a script has joined the pages
	total, pageCount announcedCount
}

// An announcedCount is the highest number that the members with one role hold.
type announcedCount struct {
	n           int64
	path        string
	unambiguous int64 // the highest number under a name that has no other meaning
}

func (c *announcedCount) add(path string, f member) {
	n := countIn(f.value)
	if !meaningOf(f).isAmbiguous {
		c.unambiguous = max(c.unambiguous, n)
	}
	if n > c.n {
		c.n, c.path = n, path
	}
}

// countIn returns the integer in a JSON number or string, or 0.
func countIn(value []byte) int64 {
	n, _ := strconv.ParseInt(strings.Trim(string(value), `"`), 10, 64)
	return n
}

// addPage inspects the current object, which is a wrapper around list.
func (m *jsonReader) addPage(list recordList) {
	m.found.pages.count++
	m.found.pages.latest = page{}
	for range (field.Value{Kind: field.List, Raw: list.array}).Elements() {
		m.found.pages.records++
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
	latest := &m.found.pages.latest
	for _, f := range members {
		role, inner := meaningOf(f).role, append(slices.Clone(path), f.name)
		name := strings.Join(inner, ".")
		switch {
		case slices.Equal(inner, recordsPath):
		case role == successRole && string(f.value) == "false":
			if len(path) <= len(recordsPath) { // A deeper status is about something else, such as meta.cache.
				m.found.pages.failure = name
			}
		case isUnset(f.value):
			latest.saysIsLast = latest.saysIsLast || role == nextRole
		case role == failureRole:
			m.found.pages.failure = name
		case role == nextRole:
			latest.next = name
		case f.value[0] == '{' && len(path) < maxWrapperDepth:
			m.inspectPage(m.membersOf(f.value), inner, recordsPath)
		case role == cursorRole:
			latest.cursor = name
		case role == totalRole:
			latest.total.add(name, f)
			isOfAllPages := strings.HasPrefix(plainName(f), "total") // A count may cover only this page.
			if isOfAllPages && countIn(f.value) == m.found.pages.records {
				latest.reachesTotal = true
			}
		case role == pageCountRole:
			latest.pageCount.add(name, f)
		}
	}
}

// warning returns a warning if the input seems to be incomplete, and otherwise "".
func (p *pages) warning() string {
	about := func(path, finding string) string {
		return "the response may be incomplete: its field " + format.QuoteStart([]byte(path)) + " " + finding
	}
	latest := &p.latest
	switch {
	case p.failure != "":
		return about(p.failure, "reports a failure")
	case latest.next != "":
		return about(latest.next, "says that more records follow")
	case latest.total.n > p.records:
		return about(latest.total.path, fmt.Sprintf("announces %d records, but it has %d", latest.total.n, p.records))
	case latest.reachesTotal:
		return ""
	case latest.pageCount.n > p.count:
		return about(latest.pageCount.path, fmt.Sprintf("announces %d pages, but it has %d", latest.pageCount.n, p.count))
	case latest.cursor != "" && !latest.saysIsLast:
		return about(latest.cursor, "says that more records follow")
	}
	return ""
}

// isClearlyIncomplete reports whether there would be a warning even without the cursor and the ambiguous counts.
func (p *pages) isClearlyIncomplete() bool {
	certain := *p
	latest := &certain.latest
	latest.cursor, latest.total.n, latest.pageCount.n = "", latest.total.unambiguous, latest.pageCount.unambiguous
	return certain.warning() != ""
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
