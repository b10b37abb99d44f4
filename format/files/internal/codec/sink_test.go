package codec

import (
	"slices"
	"strings"
	"testing"
)

// newSink returns a sink that appends the value of each record to values.
func newSink(values *[]string) *Sink {
	job := NewJob(strings.NewReader(""), &Options{})
	job.Out.Yield = func(r Record, _ error) bool {
		*values = append(*values, string(r.Value))
		return true
	}
	return &job.Out
}

func TestEmitChecksLimits(t *testing.T) {
	key := []byte("k")
	for _, test := range []struct {
		name    string
		record  Record
		isValid bool
	}{
		{"empty key", Record{}, false},
		{"longest key", Record{Key: make([]byte, MaxKeySize)}, true},
		{"key too long", Record{Key: make([]byte, MaxKeySize+1)}, false},
		{"value too long", Record{Key: key, Value: make([]byte, MaxValueSize+1)}, false},
		{"longest family", Record{Key: key, Family: strings.Repeat("f", 64)}, true},
		{"family too long", Record{Key: key, Family: strings.Repeat("f", 65)}, false},
		{"space in family", Record{Key: key, Family: "a b"}, false},
	} {
		var values []string
		err := newSink(&values).Emit(0, test.record)
		if (err == nil) != test.isValid || (len(values) == 1) != test.isValid {
			t.Errorf("%s: Emit = %v with %d records, want valid=%v", test.name, err, len(values), test.isValid)
		}
	}
}

func TestEmitChangeSkipsOlderRevisions(t *testing.T) {
	var values []string
	sink := newSink(&values)
	for _, r := range []Record{
		{Family: "a", Key: []byte("b"), Rev: 5, Value: []byte("first")},
		{Family: "a", Key: []byte("b"), Rev: 4, Value: []byte("older")},
		{Family: "b", Key: []byte("a"), Rev: 3, Value: []byte("other key")},
		{Family: "b", Key: []byte("b"), Rev: 3, Value: []byte("other family")},
		{Family: "a", Key: []byte("b"), Rev: 5, Value: []byte("same commit")},
	} {
		if err := sink.EmitChange(0, r, r.Rev); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"first", "other key", "other family", "same commit"}; !slices.Equal(values, want) {
		t.Errorf("emitted %q, want %q", values, want)
	}
}

func TestNumbersHaveNineDigits(t *testing.T) {
	sink := newSink(nil)
	if key, err := sink.NextNumber(); string(key) != "000000001" {
		t.Errorf("first NextNumber() = %q, %v, want 000000001", key, err)
	}
	sink.lastNumber = maxRecordNumber - 1
	if key, err := sink.NextNumber(); string(key) != "999999999" {
		t.Errorf("last NextNumber() = %q, %v, want 999999999", key, err)
	}
	if key, err := sink.NextNumber(); err == nil {
		t.Errorf("NextNumber() past the limit = %q, want an error", key)
	}
}
