package jsonfile

import (
	"regexp"
	"strings"

	"kvsh/format/files/internal/codec"
)

// An API wraps its records in an object, the wrapper, whose other members describe the response:
//
//	{"items":[…],"total_count":250,"has_more":true,"error":null}
//
// No standard names those members, so this file guesses their roles from the usual names: here
// totalRole, nextRole and failureRole. pages.go uses the roles to warn of an incomplete response.
// feed.go uses them to tell an empty response from an error in a feed, the input of import
// --delete.

// A role is what a member of a wrapper says about the response.
type role uint8

const (
	unknownRole   role = iota
	failureRole        // whether the request, or a part of it, has failed
	successRole        // whether the request has succeeded
	codeRole           // a number that may be an HTTP status
	nextRole           // whether more records follow, or where
	cursorRole         // where to continue; some APIs also send it with the last page
	totalRole          // the number of records in all pages
	pageCountRole      // the number of pages
	neutralRole        // a time, or the position or size of this page
)

// A meaning describes the members whose names match a pattern.
type meaning struct {
	role role

	// isDiagnostic marks members such as "warnings", whose empty array is not a list of records.
	isDiagnostic bool

	// objectCounts means that any object in such a member shows that the response is not simply
	// empty. That includes {}, which is how JavaScript serializes an error.
	objectCounts bool

	// isAmbiguous means that the name may also count something else, such as the goods in a cart or
	// the pages of a book.
	isAmbiguous bool

	// pattern matches the result of plainName.
	pattern func() *regexp.Regexp
}

// meanings is searched in order, and the first match wins. So next_update is neutral, although it
// begins with "next".
//
// Do not extend the table: a name may mean something else in another API, so an addition can refuse
// or warn about a feed that works today.
var meanings = []meaning{
	{role: failureRole, isDiagnostic: true, objectCounts: true, pattern: codec.LazyRegexp(`error`)},
	{role: failureRole, isDiagnostic: true, pattern: codec.LazyRegexp(`exception|failure`)},
	{role: failureRole, pattern: codec.LazyRegexp(`fail|timedout|incomplete|partial`)},
	{isDiagnostic: true, pattern: codec.LazyRegexp(`warning|trace|stack|debug|^(?:meta|metadata|links|messages?|details?|notices|causes|reasons|violations)$`)},
	{role: successRole, pattern: codec.LazyRegexp(`^(?:ok|success|status)$`)},
	{role: codeRole, pattern: codec.LazyRegexp(`^(?:(?:http|response)?(?:status)?code|httpstatus)$`)},
	{role: neutralRole, pattern: codec.LazyRegexp(`^(?:date|time|timestamp|(?:last)?(?:updated|modified|generated|created)(?:at)?)$`)},
	{role: neutralRole, pattern: codec.LazyRegexp(`^next.*(?:update|refresh|run|poll|sync|time|date)`)},
	{role: neutralRole, pattern: codec.LazyRegexp(`^(?:page|(?:current|per)pages?|pagesize|limit|offset|start|prev|previous)$`)},
	{role: nextRole, objectCounts: true, pattern: codec.LazyRegexp(`^(?:has)?(?:more|next)(?:page)?(?:token|cursor|url)?$`)},
	{role: nextRole, pattern: codec.LazyRegexp(`^(?:odata\.|has|is)?(?:more|next|continu|truncated|exceeded|after$|lastevaluatedkey)`)},
	{role: cursorRole, pattern: codec.LazyRegexp(`^cursor$`)},
	{role: totalRole, isAmbiguous: true, pattern: codec.LazyRegexp(`^itemcount$`)},
	{role: totalRole, pattern: codec.LazyRegexp(`^(?:odata\.)?(?:total|count|numfound|numbermatched)$`)},
	{role: totalRole, pattern: codec.LazyRegexp(`^(?:total|result|item)(?:count|results|items|records|size|elements|features)$`)},
	{role: pageCountRole, isAmbiguous: true, pattern: codec.LazyRegexp(`^(?:pages|pagecount|numpages?)$`)},
	{role: pageCountRole, pattern: codec.LazyRegexp(`^(?:total|last)pages?$`)},
}

var punctuation = strings.NewReplacer("_", "", "-", "", "@", "")

// plainName returns the name of f in lower case and without "_", "-" or "@", so that has_more and
// hasMore both become hasmore.
func plainName(f member) string { return punctuation.Replace(strings.ToLower(f.name)) }

// meaningOf looks up the name of f in meanings. It returns the zero meaning for an unknown name.
func meaningOf(f member) meaning {
	name := plainName(f)
	for _, m := range meanings {
		if m.pattern().MatchString(name) {
			return m
		}
	}
	return meaning{}
}
