package cron

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

const minutesPerDay = 24 * 60

// Window is a period that repeats every week. It is immutable and safe for concurrent use.
type Window struct {
	weekdays   uint64 // the days on which the period starts
	start, end int    // in minutes since midnight on the start day
	zone       *time.Location
}

// ParseWindow parses days, hours and a time zone, such as "mon-fri 08:00-20:00 Europe/Berlin". The days default to
// every day, and the time zone to UTC. If the end is earlier than the start, the period ends on the following day.
// Error messages fit on a single line.
func ParseWindow(text string) (*Window, error) {
	parts := strings.Fields(text)
	if len(parts) > 0 && strings.Contains(parts[0], ":") {
		parts = append([]string{"sun-sat"}, parts...)
	}
	if len(parts) == 2 {
		parts = append(parts, "UTC")
	}
	if len(parts) != 3 {
		return nil, errors.New(`expected days, hours and a time zone, such as "mon-fri 08:00-20:00 Europe/Berlin"`)
	}
	var w Window
	var err error
	if w.weekdays, err = parseWeekdays(strings.ToLower(parts[0])); err != nil {
		return nil, err
	}
	if w.start, w.end, err = parseHours(parts[1]); err != nil {
		return nil, err
	}
	if w.weekdays == everyWeekday && w.end-w.start == minutesPerDay {
		return nil, errors.New("the period must not cover the whole week")
	}
	if w.zone, err = LoadZone(parts[2]); err != nil {
		return nil, err
	}
	return &w, nil
}

// parseWeekdays parses a list of days and ranges. Unlike in a cron expression, a range can wrap around, as in sat-sun.
func parseWeekdays(text string) (set uint64, err error) {
	weekday := fields()[4]
	for span := range strings.SplitSeq(text, ",") {
		first, last, ranged := strings.Cut(span, "-")
		if !ranged {
			last = first
		}
		from, err := weekday.value(first)
		if err != nil {
			return 0, err
		}
		to, err := weekday.value(last)
		if err != nil {
			return 0, err
		}
		if to < from {
			to += 7
		}
		for day := from; day <= to; day++ {
			set |= 1 << (day % 7)
		}
	}
	return set, nil
}

func parseHours(text string) (start, end int, err error) {
	first, last, _ := strings.Cut(text, "-")
	from, errFrom := time.Parse("15:04", first)
	to, errTo := time.Parse("15:04", strings.Replace(last, "24:00", "00:00", 1))
	if errFrom != nil || errTo != nil || from.Equal(to) && last != "24:00" {
		return 0, 0, fmt.Errorf("the hours must be a non-empty range such as 08:00-20:00, got %.40q", text)
	}
	start = from.Hour()*60 + from.Minute()
	if end = to.Hour()*60 + to.Minute(); end <= start {
		end += minutesPerDay
	}
	return start, end, nil
}

// End returns the end of the period that contains now, in the window's time zone. Back-to-back periods are merged. End
// returns the zero time if now is outside of the window, or if w is nil.
func (w *Window) End(now time.Time) (end time.Time) {
	if w == nil {
		return end
	}
	year, month, day := now.In(w.zone).Date()
	for n := -1; n < 7; n++ {
		date := time.Date(year, month, day+n, 0, 0, 0, 0, time.UTC)
		from := resolveLocal(date.Unix()+int64(w.start)*60, w.zone)
		to := resolveLocal(date.Unix()+int64(w.end)*60, w.zone)
		if w.weekdays>>date.Weekday()&1 != 0 && !now.Before(from) && now.Before(to) {
			end, now = to, to
		}
	}
	return end
}
