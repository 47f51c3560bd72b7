package cli

import (
	"strings"
	"testing"
	"time"
)

func TestSince(t *testing.T) {
	now := time.Date(2026, 11, 23, 10, 30, 0, 0, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"10m":                       "2026-11-23T10:20:00+01:00",
		"36h":                       "2026-11-21T22:30:00+01:00",
		"0s":                        "2026-11-23T10:30:00+01:00",
		"09:15":                     "2026-11-23T09:15:00+01:00",
		"09:15:30":                  "2026-11-23T09:15:30+01:00",
		"2026-11-22":                "2026-11-22T00:00:00+01:00",
		"2026-11-22 08:00":          "2026-11-22T08:00:00+01:00",
		"2026-11-22T08:00:01":       "2026-11-22T08:00:01+01:00",
		"2026-11-23T08:00:00Z":      "2026-11-23T08:00:00Z",
		"2026-11-23T08:00:00.5Z":    "2026-11-23T08:00:00.5Z",
		"2026-11-23T08:00:00+05:00": "2026-11-23T08:00:00+05:00",
		"-10m":                      "must not be negative",
		"11:00":                     "is in the future",
		"2027-01-01":                "is in the future",
		"yesterday":                 "invalid -since",
		"10":                        "invalid -since",
		"25:00":                     "invalid -since",
	} {
		at, err := ParseSince(text, now)
		got := at.Format(time.RFC3339Nano)
		if err != nil {
			got = err.Error()
		}
		if got != want && (err == nil || !strings.Contains(got, want)) {
			t.Errorf("-since %s is %s, want %s", text, got, want)
		}
	}
}
