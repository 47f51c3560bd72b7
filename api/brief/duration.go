package brief

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

// The units beyond those of package time. They have fixed lengths, whatever the calendar says.
const (
	Day   = 24 * time.Hour
	Month = 30 * Day
	Year  = 365 * Day
)

// Duration formats a duration without trailing zero units, such as "5m" instead of "5m0s".
func Duration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// ParseDuration reads every duration that a user writes or that Cube prints. That is the notation of package time,
// which may follow years, months and days in this order: "90s", "1d8h", "1y2mo" or "3 days".
func ParseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	invalid := fmt.Errorf("invalid duration %.40q", text)
	unsigned, negative := strings.CutPrefix(text, "-")
	notation := regexp.MustCompile(`^(?:(\d[\d.]*)y)?(?:(\d[\d.]*)mo)?(?:(\d[\d.]*)(?:d| days?))?([\d.].*[a-z])?$`)
	m := notation.FindStringSubmatch(unsigned)
	if m == nil || unsigned == "" {
		return 0, invalid
	}
	var total time.Duration
	var err error
	if rest := m[4]; rest != "" {
		total, err = time.ParseDuration(rest)
		if err != nil {
			return 0, invalid
		}
	}
	for i, unit := range []time.Duration{Year, Month, Day} {
		// Reading the number as hours keeps a fraction exact.
		hours, err := time.ParseDuration("0" + m[i+1] + "h")
		factor := unit / time.Hour
		if err != nil || hours > (math.MaxInt64-total)/factor {
			return 0, invalid
		}
		total += hours * factor
	}
	if negative {
		return -total, nil
	}
	return total, nil
}

// WithoutDays turns a duration such as "1d8h" into "32h", and leaves any other text as it is. Use it on a duration that
// is stored as text, because the first release reads no unit above hours.
func WithoutDays(text string) string {
	if _, err := time.ParseDuration(text); err == nil {
		return text
	}
	if d, err := ParseDuration(text); err == nil {
		return Duration(d)
	}
	return text
}
