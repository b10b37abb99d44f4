package times

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The local time is that of date, for all that TZ can be.
func TestLocalTimeIsThatOfDate(t *testing.T) {
	if err := exec.Command("date", "-d", "@0").Run(); err != nil {
		t.Skip("date cannot convert a time here")
	}
	zones := t.TempDir()
	berlin, err := os.ReadFile("/usr/share/zoneinfo/Europe/Berlin")
	if err != nil {
		t.Skip(err)
	}
	if err := os.WriteFile(filepath.Join(zones, "here"), berlin, 0o600); err != nil {
		t.Fatal(err)
	}
	local := time.Local
	t.Cleanup(func() { time.Local = local })
	for _, tz := range []string{
		"EST5", "EST5EDT", ":EST5EDT", "<+0330>-3:30", "CET-1CEST", "CET-1CEST,M3.5.0,M10.5.0/3", "<-03>3<-02>,M3.5.0/-2,M10.5.0/-1",
		"NZST-12NZDT,M9.5.0,M4.1.0/3", "XXX4YYY,J60/1,J300", "XXX4YYY,59,299/25", "Etc/GMT+5", filepath.Join(zones, "here"), "here",
	} {
		t.Setenv("TZ", tz)
		t.Setenv("TZDIR", "")
		os.Unsetenv("TZDIR")
		if tz == "here" {
			t.Setenv("TZDIR", zones)
		}
		SetLocalZone()
		for month := range 24 {
			moment := time.Date(2026, time.Month(month+1), 29, 1, 30, 0, 0, time.UTC)
			out, err := exec.Command("date", "-d", fmt.Sprint("@", moment.Unix()), "+%F %T").Output()
			if got, want := moment.In(time.Local).Format(time.DateTime), strings.TrimSpace(string(out)); err != nil || got != want {
				t.Errorf("TZ=%s: %v is %s, and for date it is %s, %v", tz, moment, got, want, err)
			}
		}
	}
}
