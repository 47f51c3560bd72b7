package cli

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"cube/api/brief"
)

// ParseSince is ParseTimeFlag for -since.
func ParseSince(text string, now time.Time) (time.Time, error) {
	return ParseTimeFlag("-since", text, now)
}

// ParseTimeFlag parses a time in the past, in any form that Cube or PostgreSQL prints: a duration before now, a time of
// day, or a date with an optional time. The time zone defaults to now.Location(). Errors mention the flag's name.
func ParseTimeFlag(name, text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if ago, err := brief.ParseDuration(strings.TrimSuffix(text, " ago")); err == nil {
		if ago < 0 {
			return time.Time{}, fmt.Errorf("%s must not be negative", name)
		}
		return now.Add(-ago), nil
	}
	wall, zoneName := cutZone(text)
	at, ok := parseWallTime(wall, now)
	if !ok {
		return time.Time{}, fmt.Errorf(
			"invalid %s %.40q: use a duration such as 10m or 2d, or a time such as 15:04 or \"2006-01-02 15:04:05 UTC\"",
			name, text)
	}
	if zoneName != "" {
		zone := findZone(zoneName, at)
		if zone == nil {
			return time.Time{}, fmt.Errorf(
				"invalid %s %.40q: %s may mean several time zones, so replace it with an offset such as +01:00",
				name, text, zoneName)
		}
		at, _ = parseWallTime(wall, now.In(zone)) // The same text has been parsed above.
	}
	if at.After(now) {
		return time.Time{}, fmt.Errorf("%s %s is in the future: the current time is %s", name, text,
			now.Format(time.DateTime+" MST"))
	}
	return at, nil
}

// cutZone splits off the offset or abbreviation after a time of day. Templates print both, and then the offset counts.
func cutZone(text string) (wall, zone string) {
	m := regexp.MustCompile(`^(.*?:\d\d.*?) ?(?:([+-]\d\d[\d:]*)(?: [\w+-]+)?|(Z|[A-Za-z]{3,5}))$`).
		FindStringSubmatch(text)
	if m == nil {
		return text, ""
	}
	return m[1], m[2] + m[3]
}

// findZone returns the zone for an offset, for an abbreviation that the local zone has around the given time, or for a
// common one with a single meaning. It returns nil for others, such as CST, which package time would take as UTC.
func findZone(name string, local time.Time) *time.Location {
	hours := map[string]int{"UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "HKT": 8,
		"JST": 9, "KST": 9, "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13, "EDT": -4, "EST": -5, "MDT": -6, "MST": -7,
		"PDT": -7}
	if offset, known := hours[strings.ToUpper(name)]; known {
		return time.FixedZone(name, offset*60*60)
	}
	for _, layout := range []string{"Z07", "Z0700", "Z07:00"} {
		if t, err := time.Parse(layout, name); err == nil {
			_, offset := t.Zone()
			return time.FixedZone("", offset)
		}
	}
	const longestChange = 3 * time.Hour // An hour that is repeated has two abbreviations.
	for _, t := range []time.Time{local.Add(-longestChange), local.Add(longestChange)} {
		if abbreviation, offset := t.Zone(); strings.EqualFold(abbreviation, name) {
			return time.FixedZone(abbreviation, offset)
		}
	}
	return nil
}

// parseWallTime parses a time that names no zone. now supplies the zone, and the date or the year if they are missing.
// Seconds may always have a fraction.
func parseWallTime(text string, now time.Time) (time.Time, bool) {
	parse := func(zone *time.Location, layouts ...string) (time.Time, bool) {
		for _, layout := range layouts {
			if t, err := time.ParseInLocation(layout, text, zone); err == nil {
				return t, true
			}
		}
		return time.Time{}, false
	}
	if t, ok := parse(time.UTC, "20060102-150405", "20060102-1504"); ok { // in the names of backups and runs
		return t, true
	}
	if t, ok := parse(now.Location(), time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04:05", "2006-01-02T15:04",
		time.DateOnly, time.ANSIC); ok {
		return t, true
	}
	year, month, day := now.Date()
	t, ok := parse(time.UTC, "Jan 2 15:04:05", "Jan 2, 15:04:05", "Jan 2 15:04")
	if ok {
		if t.Month() > month {
			year--
		}
		_, month, day = t.Date()
	} else {
		t, ok = parse(time.UTC, time.TimeOnly, "15:04")
	}
	return time.Date(year, month, day, t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), now.Location()), ok
}
