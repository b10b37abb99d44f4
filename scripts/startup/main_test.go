package main

import (
	"io"
	"strings"
	"testing"
)

func TestEachLimitIsEnforced(t *testing.T) {
	measured := parseTrace(`init internal/bytealg @0 ms, 0 ms clock, 0 bytes, 0 allocs
init os @0.21 ms, 0.10 ms clock, 4608 bytes, 20 allocs
init unicode @0.35 ms, 0.031 ms clock, 392 bytes, 4 allocs
kvsh 1.6.0
`)
	measured.codeKiB = 100
	if err := compare(io.Discard, measured, cost{5000, 24, 100}); err != nil {
		t.Errorf("compare() at the limits = %v, want nil", err)
	}
	for _, lower := range []cost{{4999, 24, 100}, {5000, 23, 100}, {5000, 24, 99}} {
		if compare(io.Discard, measured, lower) == nil {
			t.Errorf("compare(%v, %v) = nil, want an error", measured, lower)
		}
	}
	if compare(io.Discard, cost{codeKiB: 100}, limits) == nil {
		t.Error("compare() without a trace = nil, want an error")
	}
}

func TestOtherToolchainsAreSkipped(t *testing.T) {
	for goVersion, platform := range map[string]string{"go1.999.1": limitsPlatform, limitsGo + ".1": "plan9/arm"} {
		var out strings.Builder
		if err := run(&out, goVersion, platform); err != nil || !strings.Contains(out.String(), "skipped") {
			t.Errorf("run(%q, %q) = %v and prints %q, want a skip", goVersion, platform, err, &out)
		}
	}
}
