package field

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/scripts/search"
)

// groupNames groups values, which are written as JSON and separated by spaces, as stats --by does.
func groupNames(t *testing.T, name, values string, detail Detail) (names []string) {
	t.Helper()
	var all []Value
	survey := NewSurvey(name)
	for text := range strings.FieldsSeq(values) {
		v, err := Get([]byte(`{"f":`+text+`}`), "f")
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, v)
		survey.Add("", v)
	}

	groups := NewGroups(name, survey, detail)
	for _, v := range all {
		groups.NextKey()
		if _, _, err := groups.Add(v); err != nil {
			t.Fatal(err)
		}
	}
	for _, group := range groups.All(nil, false) {
		names = append(names, group.Name)
	}
	return names
}

func TestWhichNumbersAreGroupedAsTimes(t *testing.T) {
	const seconds = "1796500000 1797500000"
	isDay := regexp.MustCompile(`^20\d\d-\d\d-\d\d`).MatchString
	check := func(name, values string, detail Detail, want bool) {
		if got := groupNames(t, name, values, detail); isDay(got[0]) != want {
			t.Errorf("groups of %s in %q = %q, want periods: %t", values, name, got, want)
		}
	}

	for _, name := range []string{"at", ".ts", "Time", "created_at", "order.createdAt", "lastSeen", "created_on", "time_ms", "Start Date", "@timestamp"} {
		check(name, seconds, Table, true)
	}
	for _, name := range []string{"id", "phone", "amount", "", Whole, "ms", "candidate", "created_by", "date_id", "lifetime_value", "time.bytes", "format", "uptime"} {
		check(name, seconds, Table, false)
	}

	for _, values := range []string{
		"1796500000123 1797500000123", "1796500000.25 1797500000.5", `"1796500000" "1797500000"`, "1.7965e9 1.7975e9",
		"1796500000 1797500000123", `1796500000 "2026-12-20T08:00:00Z"`, seconds + " null",
	} {
		check("at", values, Table, true)
	}
	for _, values := range []string{
		seconds + " 0", seconds + " 250000000", seconds + " 9175551234", seconds + " -1796500000", `"+1796500000" "+1797500000"`,
		`"01796500000"`, "1796500000123456", "2026030512 2026031523", "20260305 20260315", seconds + ` "never"`,
	} {
		check("at", values, Table, false)
	}
	check("at", seconds, EachValue, false)
}

func TestLawUnixTimesGroupLikeOtherTimes(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		var unix, iso string
		span := int64(1) << (10 + r.IntN(28))
		for range 1 + r.IntN(2*maxTableRows) {
			at := time.UnixMilli(1_600_000_000_000 + r.Int64N(span))
			spellings := []string{fmt.Sprint(at.Unix()), fmt.Sprint(at.UnixMilli()), fmt.Sprintf(`"%d.5"`, at.Unix())}
			unix += " " + spellings[r.IntN(len(spellings))]
			iso += at.Format(` "` + time.RFC3339 + `"`)
		}
		if got, want := groupNames(t, "at", unix, Table), groupNames(t, "at", iso, Table); !slices.Equal(got, want) {
			t.Errorf("groups of Unix times = %q, want %q", got, want)
		}
	})
}
