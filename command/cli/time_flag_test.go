package cli

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // the machine may not have any time zone data

	"pgregory.net/rapid"

	"cube/api/brief"
)

func TestSince(t *testing.T) {
	now := time.Date(2026, 11, 23, 10, 30, 0, 0, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"10m":                            "2026-11-23T10:20:00+01:00",
		"36h":                            "2026-11-21T22:30:00+01:00",
		"0s":                             "2026-11-23T10:30:00+01:00",
		"09:15":                          "2026-11-23T09:15:00+01:00",
		"09:15:30":                       "2026-11-23T09:15:30+01:00",
		"2026-11-22":                     "2026-11-22T00:00:00+01:00",
		"2026-11-22 08:00":               "2026-11-22T08:00:00+01:00",
		"2026-11-22T08:00:01":            "2026-11-22T08:00:01+01:00",
		"2026-11-23T08:00:00Z":           "2026-11-23T08:00:00Z",
		"2026-11-23T08:00:00.5Z":         "2026-11-23T08:00:00.5Z",
		"2026-11-23T08:00:00+05:00":      "2026-11-23T08:00:00+05:00",
		"1d8h":                           "2026-11-22T02:30:00+01:00",
		"5m ago":                         "2026-11-23T10:25:00+01:00",
		"2 days ago":                     "2026-11-21T10:30:00+01:00",
		"09:15 UTC":                      "2026-11-23T09:15:00Z",
		"23:00-11":                       "is in the future",
		"Dec 31, 23:00:01":               "2025-12-31T23:00:01+01:00",
		"20261122-080001":                "2026-11-22T08:00:01Z",
		" 2026-11-22 08:00:01.25+00 ":    "2026-11-22T08:00:01.25Z",
		"2026-11-22 08:00:01+05:30":      "2026-11-22T08:00:01+05:30",
		"2026-11-22 08:00:01.123 GMT":    "2026-11-22T08:00:01.123Z",
		"2026-11-22 08:00:01.123 CET":    "2026-11-22T08:00:01.123+01:00",
		"2026-11-22 08:00:01.123 -03":    "2026-11-22T08:00:01.123-03:00",
		"Sun Nov 22 08:00:01.5 2026 UTC": "2026-11-22T08:00:01.5Z",
		"2026-11-22 08:00:01.123 EST":    "2026-11-22T08:00:01.123-05:00",
		"2026-11-22 08:00:01.123 CST":    "CST may mean several time zones",
		"2026-11-22 08:00 GMT+3":         "invalid -since",
		"2026-11-22 08:00+99":            "invalid -since",
		"8:00 PM":                        "invalid -since",
		"-10m":                           "must not be negative",
		"11:00":                          "is in the future",
		"2027-01-01":                     "is in the future",
		"yesterday":                      "invalid -since",
		"10":                             "invalid -since",
		"25:00":                          "invalid -since",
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

// TestPrintedTimesParse checks that a printed time means the same when it is pasted into a flag.
func TestPrintedTimesParse(t *testing.T) {
	zones := []string{"UTC", "Europe/Berlin", "Europe/London", "America/St_Johns", "America/Sao_Paulo",
		"Asia/Kathmandu"}
	// In Berlin and London, the hour before this time is repeated after it.
	change := time.Date(2026, 10, 25, 1, 0, 0, 0, time.UTC)
	rapid.Check(t, func(rt *rapid.T) {
		zone, err := time.LoadLocation(rapid.SampledFrom(zones).Draw(rt, "zone"))
		if err != nil {
			rt.Fatal(err)
		}
		span := rapid.SampledFrom([]time.Duration{time.Hour, 2 * brief.Year}).Draw(rt, "span")
		at := change.Add(span / 1000 * time.Duration(rapid.IntRange(-1000, 1000).Draw(rt, "offset"))).In(zone)
		age := time.Duration(rapid.Int64Range(0, int64(300*brief.Day)).Draw(rt, "age"))
		now := at.Add(age)
		check := func(text string, want time.Time) {
			if got, err := ParseSince(text, now); err != nil || !got.Equal(want) {
				rt.Fatalf("at %v, %q is %v, %v, want %v", now, text, got, err, want)
			}
		}
		for layout, precision := range map[string]time.Duration{
			time.RFC3339Nano: 0, "2006-01-02 15:04 MST": time.Minute, "Jan 2 15:04:05 MST": time.Second,
			"2006-01-02 15:04:05.000 MST": time.Millisecond, "2006-01-02 15:04:05.999999-07:00": time.Microsecond,
		} {
			check(at.Format(layout), at.Truncate(precision))
			check(at.UTC().Format(layout), at.Truncate(precision))
		}
		check(at.String(), at)
		check(at.UTC().Format("20060102-1504"), at.Truncate(time.Minute))
		check(now.UTC().Format("15:04:05 MST"), now.Truncate(time.Second))
		check(Format{Now: now, Verbose: true}.Ago(at), at.Truncate(time.Second))
		check(brief.Duration(age), at)

		rounded := Format{Now: now}.Ago(now.Add(-10 * age))
		got, err := ParseSince(rounded, now)
		if again := (Format{Now: now}).Ago(got); err != nil || again != rounded {
			rt.Fatalf("%q is read as %q, %v", rounded, again, err)
		}
	})
}
