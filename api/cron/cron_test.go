package cron

import (
	"fmt"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // the machine may not have any time zone data

	"pgregory.net/rapid"
)

func zone(t interface{ Fatal(...any) }, name string) *time.Location {
	z, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return z
}

func instantOf(t *testing.T, text string) time.Time {
	t.Helper()
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

func TestNext(t *testing.T) {
	for _, c := range []struct {
		line, zone, after string
		want              string // the next times when the schedule is due
	}{
		{"* * * * *", "UTC", "2026-11-23T10:00:00Z", "2026-11-23T10:01:00Z 2026-11-23T10:02:00Z"},
		{"* * * * *", "UTC", "2026-11-23T10:00:59.999999999Z", "2026-11-23T10:01:00Z"},
		{"30 2 * * *", "UTC", "2026-12-31T02:30:00Z", "2027-01-01T02:30:00Z"},
		{"*/20 9-10 * * *", "UTC", "2026-11-23T09:50:00Z",
			"2026-11-23T10:00:00Z 2026-11-23T10:20:00Z 2026-11-23T10:40:00Z 2026-11-24T09:00:00Z"},
		{"5/25 0 1 */6 *", "UTC", "2026-11-23T00:00:00Z",
			"2027-01-01T00:05:00Z 2027-01-01T00:30:00Z 2027-01-01T00:55:00Z 2027-07-01T00:05:00Z"},
		{"0 12 * * mon-fri", "UTC", "2026-11-20T12:00:00Z", "2026-11-23T12:00:00Z 2026-11-24T12:00:00Z"},
		{"0 12 * * 7", "UTC", "2026-11-20T12:00:00Z", "2026-11-22T12:00:00Z"},
		{"0 0 13 * FRI", "UTC", "2026-11-07T00:00:00Z",
			"2026-11-13T00:00:00Z 2026-11-20T00:00:00Z 2026-11-27T00:00:00Z 2026-12-04T00:00:00Z " +
				"2026-12-11T00:00:00Z 2026-12-13T00:00:00Z"},
		{"0 0 31 * *", "UTC", "2026-11-07T00:00:00Z", "2026-12-31T00:00:00Z 2027-01-31T00:00:00Z 2027-03-31T00:00:00Z"},
		{"0 0 29 feb *", "UTC", "2096-03-01T00:00:00Z", "2104-02-29T00:00:00Z"},
		// If a day field starts with *, both must match. Otherwise, one is enough.
		{"0 0 */2 * mon", "UTC", "2026-11-07T00:00:00Z", "2026-11-09T00:00:00Z 2026-11-23T00:00:00Z"},
		{"0 0 13 * */5", "UTC", "2026-11-14T00:00:00Z", "2026-12-13T00:00:00Z 2027-06-13T00:00:00Z"},
		{"0 0 1-31/2 * mon", "UTC", "2026-11-14T00:00:00Z", "2026-11-15T00:00:00Z 2026-11-16T00:00:00Z"},
		{"0 0 1-31 * mon", "UTC", "2026-11-09T00:00:00Z", "2026-11-10T00:00:00Z"},
		{"0 0 30 feb 0-6", "UTC", "2026-11-09T00:00:00Z", "2027-02-01T00:00:00Z 2027-02-02T00:00:00Z"},
		{"0 0 29 feb */7", "UTC", "2061-01-01T00:00:00Z", "2088-02-29T00:00:00Z 2128-02-29T00:00:00Z"},
		{"@weekly", "UTC", "2026-11-23T00:00:00Z", "2026-11-29T00:00:00Z"},
		{"0 3 * * *", "Asia/Kathmandu", "2026-11-23T00:00:00Z", "2026-11-24T03:00:00+05:45"},

		// In Berlin, clocks go from 02:00 to 03:00 on 2027-03-28, and from 03:00 to 02:00 on 2026-10-25.
		{"30 2 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z", "2027-03-28T03:00:00+02:00 2027-03-29T02:30:00+02:00"},
		{"*/15 2 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z",
			"2027-03-28T03:00:00+02:00 2027-03-29T02:00:00+02:00"},
		{"30 2,3 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z",
			"2027-03-28T03:00:00+02:00 2027-03-28T03:30:00+02:00 2027-03-29T02:30:00+02:00"},
		{"0,30 * * * *", "Europe/Berlin", "2027-03-28T00:10:00Z",
			"2027-03-28T01:30:00+01:00 2027-03-28T03:00:00+02:00 2027-03-28T03:30:00+02:00"},
		{"30 2 * * *", "Europe/Berlin", "2026-10-24T12:00:00Z", "2026-10-25T02:30:00+02:00 2026-10-26T02:30:00+01:00"},
		{"0 3 * * *", "Europe/Berlin", "2026-10-24T12:00:00Z", "2026-10-25T03:00:00+01:00"},
		{"*/30 * * * *", "Europe/Berlin", "2026-10-24T23:50:00Z",
			"2026-10-25T02:00:00+02:00 2026-10-25T02:30:00+02:00 2026-10-25T02:00:00+01:00 " +
				"2026-10-25T02:30:00+01:00 2026-10-25T03:00:00+01:00"},
		// A daily schedule must not be due a second time when the hour repeats.
		{"45 2 * * *", "Europe/Berlin", "2026-10-25T01:10:00Z", "2026-10-26T02:45:00+01:00"},
		// On Lord Howe Island, clocks change by half an hour: from 02:00 to 02:30, and from 02:00 to 01:30.
		{"15 2 * * *", "Australia/Lord_Howe", "2026-10-03T00:00:00Z",
			"2026-10-04T02:30:00+11:00 2026-10-05T02:15:00+11:00"},
		{"45 1 * * *", "Australia/Lord_Howe", "2026-04-04T00:00:00Z",
			"2026-04-05T01:45:00+11:00 2026-04-06T01:45:00+10:30"},
		// In Havana, clocks skipped midnight. In São Paulo, the hour from 23:00 occurred twice.
		{"0 0 * * *", "America/Havana", "2027-03-13T12:00:00Z", "2027-03-14T01:00:00-04:00 2027-03-15T00:00:00-04:00"},
		{"30 23 * * *", "America/Sao_Paulo", "2018-02-17T12:00:00Z",
			"2018-02-17T23:30:00-02:00 2018-02-18T23:30:00-03:00"},
		// Samoa skipped 30 December 2011.
		{"0 6 30 12 *", "Pacific/Apia", "2011-12-01T00:00:00Z", "2011-12-31T00:00:00+14:00 2012-12-30T06:00:00+14:00"},
	} {
		s, err := Parse(c.line)
		if err != nil {
			t.Errorf("%s: %v", c.line, err)
			continue
		}
		at := instantOf(t, c.after)
		for want := range strings.FieldsSeq(c.want) {
			at = s.Next(at, zone(t, c.zone))
			if !at.Equal(instantOf(t, want)) {
				t.Errorf("%s in %s after %s is due at %s, want %s", c.line, c.zone, c.after, at.Format(time.RFC3339),
					want)
			}
		}
	}
}

func TestLastAcrossTheLongestGap(t *testing.T) {
	s, err := Parse("0 0 29 feb */7")
	if err != nil {
		t.Fatal(err)
	}
	if got := s.Last(instantOf(t, "2128-02-28T23:59:00Z"), time.UTC); !got.Equal(instantOf(t, "2088-02-29T00:00:00Z")) {
		t.Errorf("got %s", got)
	}
}

func TestBadLines(t *testing.T) {
	for line, want := range map[string]string{
		"":                  `"" must have 5 fields (minute, hour, day of month, month, day of week), got 0`,
		"* * * *":           `"* * * *" must have 5 fields (minute, hour, day of month, month, day of week), got 4`,
		"0 0 0 * * *":       `"0 0 0 * * *" must have 5 fields (minute, hour, day of month, month, day of week), got 6`,
		"60 * * * *":        `minute must be between 0 and 59, got "60"`,
		"* 24 * * *":        `hour must be between 0 and 23, got "24"`,
		"* * 0 * *":         `day of month must be between 1 and 31, got "0"`,
		"* * * 13 *":        `month must be between 1 and 12, or jan to dec, got "13"`,
		"* * * * 8":         `day of week must be between 0 and 7, or sun to sat, got "8"`,
		"* * * * monday":    `day of week must be between 0 and 7, or sun to sat, got "monday"`,
		"*/0 * * * *":       `minute "*/0": the step must be between 1 and 59`,
		"*/x * * * *":       `minute "*/x": the step must be between 1 and 59`,
		"5-1 * * * *":       `minute "5-1": the range ends before it starts`,
		"1, * * * *":        `minute must be between 0 and 59, got ""`,
		"-1 * * * *":        `minute must be between 0 and 59, got ""`,
		"0 0 L * *":         `day of month must be between 1 and 31, got "l"`,
		"@reboot":           `unknown schedule "@reboot": must be one of @hourly, @daily, @weekly, @monthly, @yearly`,
		"0 0 30 2 *":        `"0 0 30 2 *" does not match any date`,
		"0 0 30 2 */2":      `"0 0 30 2 */2" does not match any date`,
		"0 0 31 4,6,9,11 *": `"0 0 31 4,6,9,11 *" does not match any date`,
	} {
		if _, err := Parse(line); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: %v, want one line with %s", line, err, want)
		}
	}
}

// TestNextIsExact compares Next with a search through every minute of two days. A repeated local time fires on its
// first occurrence, or on both if the schedule is for every hour. A skipped one fires right after the gap.
func TestNextIsExact(t *testing.T) {
	zones := []string{"UTC", "Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "America/Havana",
		"Asia/Kathmandu"}
	rapid.Check(t, func(rt *rapid.T) {
		pick := func(what string, of ...string) string { return rapid.SampledFrom(of).Draw(rt, what) }
		line := fmt.Sprintf("%s %s * * %s", pick("minute", "*", "0", "30", "*/7", "15,45", "59"),
			pick("hour", "*", "0", "1", "2", "3", "1-3", "*/5"), pick("weekday", "*", "sun", "sat,sun"))
		s, err := Parse(line)
		if err != nil {
			rt.Fatal(err)
		}
		z := zone(rt, pick("zone", zones...))
		begin := time.Date(2026, 1, rapid.IntRange(1, 364).Draw(rt, "day"), rapid.IntRange(0, 23).Draw(rt, "hour"), 0,
			0, 0, time.UTC)
		due := map[time.Time]bool{}
		seen := map[string]bool{}
		const layout = "2006-01-02 15:04"
		// Start a day earlier. If the local times of two consecutive minutes are further apart, the clocks skipped the
		// times in between.
		last := begin.Add(-24 * time.Hour)
		for at := last; !at.After(begin.Add(48 * time.Hour)); at = at.Add(time.Minute) {
			shownBefore, _ := time.Parse(layout, last.In(z).Format(layout))
			shown, _ := time.Parse(layout, at.In(z).Format(layout))
			for wall := shownBefore.Add(time.Minute); !wall.After(shown); wall = wall.Add(time.Minute) {
				key := wall.Format(layout)
				if !seen[key] && s.onDay(wall) && s.hours>>wall.Hour()&1 != 0 && s.minutes>>wall.Minute()&1 != 0 {
					due[at] = true
				}
				seen[key] = true
			}
			if s.hours == everyHour && s.onDay(shown) && s.minutes>>shown.Minute()&1 != 0 {
				due[at] = true
			}
			last = at
		}
		for at := begin; ; {
			next := s.Next(at, z)
			for m := at.Add(time.Minute); m.Before(next) && !m.After(begin.Add(48*time.Hour)); m = m.Add(time.Minute) {
				if due[m] {
					rt.Fatalf("%s in %s: due at %s, after %s; Next returned %s", line, z, m.In(z), at.In(z),
						next.In(z))
				}
			}
			if next.After(begin.Add(48 * time.Hour)) {
				return
			}
			if !due[next.UTC()] {
				rt.Fatalf("%s in %s: Next after %s returned %s, but it is not due then", line, z, at.In(z), next.In(z))
			}
			at = next.UTC()
		}
	})
}
