package listing

import (
	"context"
	"maps"
	"slices"

	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
)

// recordSample is how many values AreRecords reads.
const recordSample = 10_000

// maxRecordFields is the most columns that AreRecords accepts. With more, the names are probably
// data, as in a Redis hash.
const maxRecordFields = 1000

// AreRecords reports whether the selected values are alike enough for list -v to show them as a
// table, with a column for each field. Judging by a sample, at least three quarters of them must be
// JSON objects, and these objects must share a field and fill at least a tenth of the cells. Values
// that are not objects then get a column of their own.
func AreRecords(ctx context.Context, s *session.Session, sel *query.Selector, order *Order) (bool, error) {
	limitToSample := func(r *engine.Range) {
		// With an order, the limit applies after sorting, so any key may be shown.
		showsOnlyFirstKeys := r.Limit != 0 && !order.IsSet()
		if !showsOnlyFirstKeys || r.Limit > recordSample {
			r.Limit = recordSample
		}
	}

	survey := recordSurvey{allFields: map[string]bool{}}
	err := query.Run(ctx, s, "list", sel, query.EntryJob(survey.add), limitToSample)
	return survey.isTable(), err
}

// A recordSurvey measures how much alike a series of values are.
type recordSurvey struct {
	objects     int
	nonObjects  int
	filledCells int // the sum of the numbers of fields of all objects

	allFields    map[string]bool // the fields that any object has
	sharedFields []string        // the fields that every object has

	members []member // a buffer for add
}

// add counts a value. It returns query.ErrEnough once the values can no longer make a table.
func (r *recordSurvey) add(e *engine.Entry) error {
	var isObject bool
	r.members, isObject = appendMembers(r.members[:0], e.Value)
	if !isObject {
		r.nonObjects++
		return nil
	}

	fields := make(map[string]bool, len(r.members))
	for i := range r.members {
		fields[string(r.members[i].name())] = true
	}
	r.objects++
	r.filledCells += len(fields)
	maps.Copy(r.allFields, fields)
	if r.objects == 1 {
		r.sharedFields = slices.Collect(maps.Keys(fields))
	}
	r.sharedFields = slices.DeleteFunc(r.sharedFields, func(name string) bool { return !fields[name] })

	if !r.hasUsableColumns() {
		return query.ErrEnough
	}
	return nil
}

func (r *recordSurvey) hasUsableColumns() bool {
	return len(r.sharedFields) > 0 && len(r.allFields) <= maxRecordFields
}

func (r *recordSurvey) isTable() bool {
	areMostlyObjects := r.objects >= 3*r.nonObjects
	isDenseEnough := 10*r.filledCells >= r.objects*len(r.allFields)
	return r.hasUsableColumns() && areMostlyObjects && isDenseEnough
}
