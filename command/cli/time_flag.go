package cli

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ParseSince parses the value of -since, which can be a duration, a time of day, or a date with an optional time and
// time zone. The time zone defaults to now.Location().
func ParseSince(text string, now time.Time) (time.Time, error) {
	return ParseTimeFlag("-since", text, now)
}

// ParseTimeFlag is like ParseSince for the flag with the given name.
func ParseTimeFlag(name, text string, now time.Time) (time.Time, error) {
	since, ok := time.Time{}, false
	if number, inDays := strings.CutSuffix(text, "d"); inDays {
		const dayBits = 14 // allows up to 44 years, so the duration can't overflow
		if days, err := strconv.ParseUint(number, 10, dayBits); err == nil {
			return now.Add(-time.Duration(days) * 24 * time.Hour), nil
		}
	}
	if ago, err := time.ParseDuration(text); err == nil {
		if ago < 0 {
			return since, fmt.Errorf("%s must not be negative", name)
		}
		return now.Add(-ago), nil
	}
	dateLayouts := []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02 15:04:05", "2006-01-02T15:04",
		"2006-01-02 15:04", time.DateOnly}
	for _, layout := range dateLayouts {
		if at, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			since, ok = at, true
		}
	}
	for _, layout := range []string{time.TimeOnly, "15:04"} {
		if at, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			year, month, day := now.Date()
			since = time.Date(year, month, day, at.Hour(), at.Minute(), at.Second(), at.Nanosecond(), now.Location())
			ok = true
		}
	}
	switch {
	case !ok:
		return since, fmt.Errorf(
			"invalid %s %.40q: use a duration such as 10m, or a time such as 15:04 or 2006-01-02T15:04:05Z",
			name, text)
	case since.After(now):
		return since, fmt.Errorf("%s %s is in the future: the current time is %s", name, text,
			now.Format(time.DateTime))
	}
	return since, nil
}
