package jsonfile

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/files/internal/codec"
)

// An API returns its records in pages. A wrapper is the object around the records of one page:
//
//	{"items": [...], "total": 250, "has_more": true}
//
// A user who imports only the first page would silently miss the other records. So this file looks
// for signs of further pages and of failure in the other members of each wrapper, and turns them
// into a warning. The name of a member suggests its role, such as nextRole for has_more; see
// meaningOf in wrapper.go.

// pages sums up the wrappers of an input. Any page can report a failure, but only the last page can
// tell whether more records follow.
type pages struct {
	count   int64  // the number of pages so far
	records int64  // the number of records in those pages
	failure string // the path of a member that reports a failure, or ""
	latest  page

	// possibleFailure is like failure, for a member that may as well describe the records.
	possibleFailure string
}

// A page is what one wrapper says about the other pages.
type page struct {
	next, cursor     string // the paths of members that point to another page
	saysIsLast       bool   // a member such as has_more is false or empty, which overrules a cursor
	reachesTotal     bool   // the input has all the announced records, as when a script has joined the pages
	total, pageCount announcedCount
}

// An announcedCount is the number of records or pages that a wrapper announces. If several members
// announce one, the highest counts.
type announcedCount struct {
	n           int64
	path        string // the member that holds n
	unambiguous int64  // the highest number under a name that has no other meaning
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

	// The list of records is not inspected, because it may itself have a name such as errors. But
	// beside a member named data, as in GraphQL and JSON:API, such a list does report a failure, so
	// it is inspected after all.
	recordsPath := list.path
	if m.member("data") != nil && list.path[0] != "data" {
		recordsPath = nil
	}
	m.inspectPage(m.members, nil, recordsPath)
}

// inspectPage looks for signs of other pages in the members of the object at path, and in the
// objects within it. It skips the member at recordsPath.
func (m *jsonReader) inspectPage(members []member, path, recordsPath []string) {
	for _, f := range members {
		memberPath := append(slices.Clone(path), f.name)
		if slices.Equal(memberPath, recordsPath) {
			continue
		}

		// A status that lies deeper than the records is about something else, such as meta.cache.
		role := meaningOf(f).role
		isNestedStatus := role == successRole && len(path) > len(recordsPath)
		switch {
		case groupsMembers(f, role) && len(path) < maxWrapperDepth:
			m.inspectPage(m.membersOf(f.value), memberPath, recordsPath)
		case !isNestedStatus:
			m.found.pages.addSign(f, role, strings.Join(memberPath, "."))
		}
	}
}

// groupsMembers reports whether f is an object whose members must be inspected, such as "paging".
// An object that is named like "error" or "next" is a sign in itself.
func groupsMembers(f member, r role) bool {
	return f.value[0] == '{' && r != failureRole && r != nextRole
}

// addSign records what the member f at path says about the latest page. Its name has the role r.
func (p *pages) addSign(f member, r role, path string) {
	if isEmptyOrOK(f.value) {
		// Only two roles say something by such a value, as in "ok": false and "has_more": false.
		if r == successRole && string(f.value) == "false" {
			p.failure = path
		}
		if r == nextRole {
			p.latest.saysIsLast = true
		}
		return
	}

	switch r {
	case failureRole:
		if mayBeData(f, path) {
			p.possibleFailure = path
		} else {
			p.failure = path
		}
	case successRole:
		if isOneOf(f.value, "error", "fail", "failed", "failure") {
			p.failure = path
		}
	case nextRole:
		// A time may as well announce the next version of the feed.
		if plainName(f) == "next" && quotedDate().Match(f.value) {
			p.latest.cursor = path
		} else {
			p.latest.next = path
		}
	case cursorRole:
		p.latest.cursor = path
	case pageCountRole:
		p.latest.pageCount.add(path, f)
	case totalRole:
		p.latest.total.add(path, f)

		// A member named "count" may cover only this page, so it cannot prove that all records are
		// there.
		isOfAllPages := strings.HasPrefix(plainName(f), "total")
		if isOfAllPages && countIn(f.value) == p.records {
			p.latest.reachesTotal = true
		}
	}
}

var quotedDate = codec.LazyRegexp(`^"\d{4}-\d\d-\d\d[T "]`)

// isOneOf reports whether a JSON value is a string with one of the words, in any case.
func isOneOf(value []byte, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return bytes.EqualFold(value, []byte(`"`+word+`"`)) })
}

// mayBeData reports whether the member f at path, whose name speaks of a failure, could be part of a
// complete response, as "failed": 1 is in a report on tests.
func mayBeData(f member, path string) bool {
	name := plainName(f)
	_, err := strconv.ParseFloat(strings.Trim(string(f.value), `"`), 64)
	switch {
	case strings.HasPrefix(path, "_shards."): // Elasticsearch lacks the records of these shards.
		return false
	case err == nil:
		return strings.Contains(name, "fail") && !strings.HasSuffix(name, "code")
	}
	return quotedDate().Match(f.value) || isOneOf(f.value, "none", "no", "false", "null", "n/a")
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
	case p.possibleFailure != "":
		return about(p.possibleFailure, "may report a failure")
	}
	return ""
}

// isClearlyIncomplete reports whether there would be a warning even without the weak signs: a
// cursor, which some APIs also send with the last page, counts whose names may mean something
// else, and a possible failure.
func (p *pages) isClearlyIncomplete() bool {
	certain := *p
	certain.possibleFailure = ""
	latest := &certain.latest
	latest.cursor, latest.total.n, latest.pageCount.n = "", latest.total.unambiguous, latest.pageCount.unambiguous
	return certain.warning() != ""
}

// isEmptyOrOK reports whether a JSON value is null, false, zero or empty, or a word for success.
func isEmptyOrOK(value []byte) bool {
	if len(value) > len(`"success"`) {
		// The value is too long for any word below, so avoid copying it.
		return isEmptyArray(value)
	}
	switch strings.ToLower(string(value)) {
	case "null", "false", "0", `"0"`, `""`, "{}", `"ok"`, `"success"`:
		return true
	}
	return isEmptyArray(value)
}
