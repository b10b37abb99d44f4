package times

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"time"

	"kvsh/engine/ospath"
)

// SetLocalZone sets the local time zone from TZ as the C library does. It handles the two cases
// that package time does not: a POSIX rule, such as CET-1CEST,M3.5.0,M10.5.0/3, and a zone file
// below TZDIR. With TZ=JST-9, for example, package time would silently use UTC. It reads all other
// values itself, when a local time is first needed.
func SetLocalZone() {
	zone, dir := strings.TrimPrefix(os.Getenv("TZ"), ":"), os.Getenv("TZDIR")
	// A rule has an offset, so a name without digits is not one.
	if zone == "" || (dir == "" && !strings.ContainsAny(zone, "0123456789")) {
		return
	}

	// A zone file of that name takes precedence over a rule.
	path := zone
	if !filepath.IsAbs(zone) {
		path = ospath.Join(cmp.Or(dir, "/usr/share/zoneinfo"), zone)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		data = zoneOfRule(zone)
	}

	local, err := time.LoadLocationFromTZData(zone, data)
	if err != nil {
		return
	}
	if name, _ := time.Unix(0, 0).In(local).Zone(); name != noRule {
		time.Local = local
	}
}

// noRule is the abbreviation of the fallback zone in the result of zoneOfRule. Package time uses
// that zone if it cannot parse the rule.
const noRule = "?"

// zoneOfRule returns a time zone file (RFC 9636) with no transitions and with rule as its footer,
// so that the rule applies to all times. Package time can parse a rule only as part of such a file.
func zoneOfRule(rule string) []byte {
	const (
		// A header is the magic with the version and 15 reserved bytes, followed by six counts of
		// four bytes. The first four counts are zero. The last two are the number of zones and the
		// size of their abbreviations.
		magic  = "TZif2\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
		counts = "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
		first  = magic + counts + "\x00\x00\x00\x00\x00\x00\x00\x00" // version 1, with no data
		second = magic + counts + "\x00\x00\x00\x01\x00\x00\x00\x02" // one zone, two bytes of abbreviations
		utc    = "\x00\x00\x00\x00\x00\x00"                          // that zone, with the offset 0
	)
	return []byte(first + second + utc + noRule + "\x00\n" + rule + "\n")
}
