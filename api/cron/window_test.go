package cron

import (
	"strings"
	"testing"
	"time"
)

func mustTime(t *testing.T, text string) time.Time {
	t.Helper()
	parsed, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func TestWindowEnd(t *testing.T) {
	for _, c := range []struct{ window, now, want string }{ // March 23, 2026 is a Monday.
		{"mon-fri 08:00-20:00", "2026-03-23T07:59:59Z", ""},
		{"mon-fri 08:00-20:00", "2026-03-23T08:00:00Z", "2026-03-23T20:00:00Z"},
		{"mon-fri 08:00-20:00", "2026-03-23T20:00:00Z", ""},
		{"mon-fri 08:00-20:00", "2026-03-28T12:00:00Z", ""},
		{"Mon-Fri 08:00-20:00 Europe/Berlin", "2026-03-23T07:00:00Z", "2026-03-23T20:00:00+01:00"},
		{"fri 22:00-06:00", "2026-03-28T05:00:00Z", "2026-03-28T06:00:00Z"},
		{"fri 22:00-06:00", "2026-03-27T05:00:00Z", ""},
		{"wed,sat-sun 00:00-24:00", "2026-03-28T05:00:00Z", "2026-03-30T00:00:00Z"},
		{"22:00-06:00 Europe/Berlin", "2026-03-28T23:00:00Z", "2026-03-29T06:00:00+02:00"}, // The clocks go forward.
	} {
		w, err := ParseWindow(c.window)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if end := w.End(mustTime(t, c.now)); !end.IsZero() {
			got = end.Format(time.RFC3339)
		}
		if got != c.want {
			t.Errorf("%q at %s ends at %q, want %q", c.window, c.now, got, c.want)
		}
	}
}

func TestInvalidWindows(t *testing.T) {
	for text, want := range map[string]string{
		"":                         "expected days, hours and a time zone",
		"mon-fri":                  "expected days, hours and a time zone",
		"mon-fry 08:00-20:00":      `got "fry"`,
		"mon 8-20":                 "the hours must be",
		"mon 08:00-08:00":          "the hours must be",
		"mon 08:00-25:00":          "the hours must be",
		"00:00-24:00":              "whole week",
		"mon 08:00-20:00 Atlantis": "unknown time_zone",
		"mon 08:00-20:00 Local":    "invalid time_zone",
	} {
		if _, err := ParseWindow(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestLast(t *testing.T) {
	for _, c := range []struct{ cron, now, want string }{
		{"0 8 * * mon-fri", "2026-03-23T08:00:00Z", "2026-03-23T08:00:00Z"},
		{"0 8 * * mon-fri", "2026-03-23T07:59:59Z", "2026-03-20T08:00:00Z"},
		{"* * * * *", "2026-03-23T07:59:30Z", "2026-03-23T07:59:00Z"},
		{"* * * jan *", "2026-03-23T07:59:30Z", "2026-01-31T23:59:00Z"},
		{"0 0 29 2 *", "2026-03-23T07:59:30Z", "2024-02-29T00:00:00Z"},
	} {
		s, err := Parse(c.cron)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Last(mustTime(t, c.now), time.UTC); !got.Equal(mustTime(t, c.want)) {
			t.Errorf("%q at %s was last due at %s, want %s", c.cron, c.now, got, c.want)
		}
	}
}
