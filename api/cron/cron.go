// Package cron computes when cron schedules are due. It does not read the clock.
//
// Schedules are evaluated in local time. A time that is skipped by a daylight saving transition fires right after the
// gap, and a time that is repeated fires only on its first occurrence. A daily schedule therefore fires exactly once a
// day. Only a schedule for every hour also fires in a repeated hour, so that it never pauses.
//
// Popular libraries behave differently: robfig/cron skips nonexistent times and doesn't accept 7 for Sunday, while
// hashicorp/cronexpr fires twice when a time is repeated.
package cron

import (
	"fmt"
	"math/bits"
	"sort"
	"strconv"
	"strings"
	"time"
)

// Schedule is a parsed cron expression. It is immutable and safe for concurrent use.
type Schedule struct {
	// Each field is a set of values. Bit n is set if the value n matches.
	minutes, hours, days, months, weekdays uint64
	// eitherDay means that a date only has to match days or weekdays, and not both.
	eitherDay bool
}

// field describes one of the five fields of a cron expression.
type field struct {
	name     string
	min, max int
	names    []string // optional names for the values, starting at min
}

func fields() [5]field {
	return [5]field{
		{"minute", 0, 59, nil}, {"hour", 0, 23, nil}, {"day of month", 1, 31, nil},
		{"month", 1, 12, []string{"jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"}},
		{"day of week", 0, 7, []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}}, // 0 and 7 are Sunday
	}
}

// shorthand expands a macro such as @daily to its five fields.
func shorthand(text string) (string, bool) {
	switch text {
	case "@hourly":
		return "0 * * * *", true
	case "@daily", "@midnight":
		return "0 0 * * *", true
	case "@weekly":
		return "0 0 * * 0", true
	case "@monthly":
		return "0 0 1 * *", true
	case "@yearly", "@annually":
		return "0 0 1 1 *", true
	}
	return "", false
}

// Parse parses a cron expression with five fields: minute, hour, day of month, month and day of week. Each field is a
// list of values, ranges and steps. The macros @hourly, @daily, @weekly, @monthly and @yearly are also accepted. Parse
// rejects schedules that can never fire, such as February 30. Error messages fit on a single line.
func Parse(text string) (*Schedule, error) {
	line := strings.TrimSpace(strings.ToLower(text))
	if strings.HasPrefix(line, "@") {
		expanded, ok := shorthand(line)
		if !ok {
			return nil, fmt.Errorf("unknown schedule %.40q: must be one of @hourly, @daily, @weekly, @monthly, @yearly",
				text)
		}
		line = expanded
	}
	parts := strings.Fields(line)
	if len(parts) != 5 {
		return nil, fmt.Errorf("%.80q must have 5 fields (minute, hour, day of month, month, day of week), got %d",
			text, len(parts))
	}
	// Vixie cron only looks at the first character, so */2 counts as unrestricted, and 1-31 doesn't.
	s := Schedule{eitherDay: parts[2][0] != '*' && parts[4][0] != '*'}
	for i, to := range []*uint64{&s.minutes, &s.hours, &s.days, &s.months, &s.weekdays} {
		f := fields()[i]
		for part := range strings.SplitSeq(parts[i], ",") {
			set, err := f.parse(part)
			if err != nil {
				return nil, err
			}
			*to |= set
		}
	}
	// Both 0 and 7 mean Sunday. Move bit 7 to bit 0.
	s.weekdays = (s.weekdays | s.weekdays>>7) & everyWeekday
	if !s.hasDate() {
		return nil, fmt.Errorf("%.80q does not match any date", text)
	}
	return &s, nil
}

// parse parses a single list element, such as *, 5, mon, 1-5, */15, 10-50/20 or 5/10.
func (f field) parse(part string) (set uint64, err error) {
	span, stepText, stepped := strings.Cut(part, "/")
	step := 1
	if stepped {
		step, err = strconv.Atoi(stepText)
		if err != nil || step < 1 || step > f.max {
			return 0, fmt.Errorf("%s %.40q: the step must be between 1 and %d", f.name, part, f.max)
		}
	}
	from, to := f.min, f.max
	if span != "*" {
		first, last, ranged := strings.Cut(span, "-")
		from, err = f.value(first)
		if err != nil {
			return 0, err
		}
		to = from
		if stepped {
			to = f.max
		}
		if ranged {
			to, err = f.value(last)
			if err != nil {
				return 0, err
			}
		}
		if to < from {
			return 0, fmt.Errorf("%s %.40q: the range ends before it starts", f.name, part)
		}
	}
	for v := from; v <= to; v += step {
		set |= 1 << v
	}
	return set, nil
}

func (f field) value(text string) (int, error) {
	for i, name := range f.names {
		if text == name {
			return f.min + i, nil
		}
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < f.min || n > f.max {
		or := ""
		if f.names != nil {
			or = fmt.Sprintf(", or %s to %s", f.names[0], f.names[len(f.names)-1])
		}
		return 0, fmt.Errorf("%s must be between %d and %d%s, got %.40q", f.name, f.min, f.max, or, text)
	}
	return n, nil
}

// The sets that contain all values of a field.
const (
	everyHour    = 1<<24 - 1 // bits 0 to 23
	everyWeekday = 1<<7 - 1  // bits 0 to 6
)

const minutesPerDay = 24 * 60

// hasDate reports whether the schedule matches at least one calendar date. Each date falls on each day of the week in
// some year.
func (s *Schedule) hasDate() bool {
	if s.eitherDay {
		return true
	}
	for month := time.January; month <= time.December; month++ {
		const leapYear = 2000
		// Day 0 of the next month is the last day of this month.
		lastDay := time.Date(leapYear, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
		firstScheduledDay := bits.TrailingZeros64(s.days)
		if s.months>>month&1 != 0 && firstScheduledDay <= lastDay {
			return true
		}
	}
	return false
}

// onDay reports whether the schedule fires on the given day.
func (s *Schedule) onDay(day time.Time) bool {
	if s.months>>day.Month()&1 == 0 {
		return false
	}
	inMonth, inWeek := s.days>>day.Day()&1 != 0, s.weekdays>>day.Weekday()&1 != 0
	if s.eitherDay {
		return inMonth || inWeek
	}
	return inMonth && inWeek
}

// maxSearchDays limits how far ahead Next searches. The longest possible gap between runs is 40 years: February 29 is a
// Sunday in 2088, and then not until 2128, because 2100 is not a leap year.
const maxSearchDays = 41 * 366

// Next returns the schedule's first occurrence after the given time. The schedule is evaluated in the given time zone.
func (s *Schedule) Next(after time.Time, zone *time.Location) time.Time {
	next := s.nextWithoutRepeats(after, zone)
	if s.hours != everyHour {
		return next
	}
	// A schedule for every hour also fires in a repeated hour, so look for a repeated time before next. Its first
	// occurrence has already passed, so it is at most one clock change away.
	const longestChange = 3 * time.Hour
	first := after.Truncate(time.Minute).Add(time.Minute).In(zone)
	for t := first; t.Before(next) && t.Sub(after) <= longestChange; t = t.Add(time.Minute) {
		if s.minutes>>t.Minute()&1 != 0 && s.onDay(t) {
			return t
		}
	}
	return next
}

// nextWithoutRepeats is like Next, but ignores the second occurrence of a local time.
func (s *Schedule) nextWithoutRepeats(after time.Time, zone *time.Location) time.Time {
	// Iterate over wall-clock times as if they were UTC so that daylight saving transitions don't skip or repeat any.
	// Converting them to real instants preserves their order, so it is safe to start the search at the current local
	// time.
	local := after.In(zone)
	year, month, day := local.Date()
	now := local.Hour()*60 + local.Minute()
	for n := range maxSearchDays {
		date := time.Date(year, month, day+n, 0, 0, 0, 0, time.UTC)
		if !s.onDay(date) {
			continue
		}
		for hour := range 24 {
			hourIsOver := n == 0 && hour*60+59 < now
			if hourIsOver || s.hours>>hour&1 == 0 {
				continue
			}
			for minute := range 60 {
				if s.minutes>>minute&1 == 0 {
					continue
				}
				t := resolveLocal(date.Unix()+int64(hour*60+minute)*60, zone)
				if t.After(after) {
					return t
				}
			}
		}
	}
	return time.Time{} // This is unreachable because Parse rejects schedules that never fire.
}

// Last returns the schedule's latest occurrence at or before the given time, evaluated in the given time zone.
func (s *Schedule) Last(now time.Time, zone *time.Location) time.Time {
	// Find the shortest lookback window that contains an occurrence. Occurrences are at least a minute apart.
	back := func(minutes int) time.Time { return now.Add(-time.Duration(minutes) * time.Minute) }
	minutes := sort.Search(maxSearchDays*minutesPerDay, func(n int) bool { return !s.Next(back(n), zone).After(now) })
	return s.Next(back(minutes), zone)
}

// LoadZone returns the time zone with the given IANA name, or UTC if the name is empty.
func LoadZone(name string) (*time.Location, error) {
	if name == "Local" { // Reject "Local" because the servers may be in different time zones.
		return nil, fmt.Errorf("invalid time_zone \"Local\": use a name such as Europe/Berlin")
	}
	z, err := time.LoadLocation(name)
	if err != nil {
		return nil, fmt.Errorf("unknown time_zone %.80q: use a name such as Europe/Berlin", name)
	}
	return z, nil
}

// resolveLocal converts a wall-clock time in the given time zone to the earliest matching instant. The input is in Unix
// seconds, computed as if the local time were UTC. If a transition skips that time, resolveLocal returns the end of the
// gap.
func resolveLocal(wall int64, zone *time.Location) time.Time {
	const maxOffset = 24 * 60 * 60 // upper bound on a time zone's UTC offset, in seconds
	at := time.Unix(wall-maxOffset, 0).In(zone)
	for {
		_, offset := at.Zone()
		begin, end := at.ZoneBounds()
		t := wall - int64(offset)
		if !begin.IsZero() && t < begin.Unix() {
			return begin // A transition skipped this wall-clock time, so use the end of the gap.
		}
		if end.IsZero() || t < end.Unix() {
			return time.Unix(t, 0).In(zone)
		}
		at = end
	}
}
