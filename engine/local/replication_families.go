package local

import (
	"context"
	"errors"
	"slices"

	"kvsh/engine"
)

// A replica always gets all column families. A receiver that expects only one must be able to
// refuse the stream before it stores anything, so the stream first names the sender's families.

// ErrOtherFamilies is returned by Receive for a sender that WithOnlyFamily rules out.
var ErrOtherFamilies = errors.New("the source has other column families")

type onlyFamilyKey struct{}

// WithOnlyFamily returns a context in which Receive refuses a stream, and changes nothing, if the
// sender had keys outside a column family when the stream began.
func WithOnlyFamily(ctx context.Context, family string) context.Context {
	return context.WithValue(ctx, onlyFamilyKey{}, family)
}

// checkFamilies returns ErrOtherFamilies if ctx does not allow the families of the stream.
func (r *streamReader) checkFamilies(ctx context.Context) error {
	only, ok := ctx.Value(onlyFamilyKey{}).(string)
	if ok && slices.ContainsFunc(r.families, func(family string) bool { return family != only }) {
		return ErrOtherFamilies
	}
	return nil
}

// writeFamilies writes a part for each of the first two column families that have keys. Two are
// enough to tell whether any family is the only one.
func (s *sender) writeFamilies(ctx context.Context) {
	var families []string
	// Damage that matters to the transfer is reported later.
	_ = s.db.View(ctx, func(tx engine.Tx) (err error) {
		families, err = tx.Families()
		families = slices.DeleteFunc(families, engine.IsReserved)
		// Families leaves out the default family, whose name is empty.
		if n, _ := tx.Count(engine.Range{Limit: 1}); n > 0 {
			families = append(families, "")
		}
		return err
	})
	for _, family := range families[:min(len(families), 2)] {
		s.appendPart(partFamily, []byte(family))
	}
}
