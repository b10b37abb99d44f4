package times

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"time"

	"kvsh/engine/ospath"
)

// SetLocalZone sets the local time zone from TZ as the C library does. Package time does not know rules, such as EST5EDT,
// nor TZDIR. It reads all other values itself, when a local time is first needed.
func SetLocalZone() {
	zone, dir := strings.TrimPrefix(os.Getenv("TZ"), ":"), os.Getenv("TZDIR")
	if zone == "" || (dir == "" && !strings.ContainsAny(zone, "0123456789")) {
		return
	}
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

// noRule is the name of the zone if the text given to zoneOfRule is no rule.
const noRule = "?"

// zoneOfRule returns a time zone file (RFC 9636) with one rule for all times.
func zoneOfRule(rule string) []byte {
	const (
		magic  = "TZif2\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
		counts = "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
		first  = magic + counts + "\x00\x00\x00\x00\x00\x00\x00\x00" // version 1: nothing
		second = magic + counts + "\x00\x00\x00\x01\x00\x00\x00\x02" // one zone, two letters
		utc    = "\x00\x00\x00\x00\x00\x00"
	)
	return []byte(first + second + utc + noRule + "\x00\n" + rule + "\n")
}
