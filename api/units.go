package api

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// FormatCPU formats a millicore value as cores. For example, 250 becomes "0.25".
func FormatCPU(milli int64) string {
	return strconv.FormatFloat(float64(milli)/1000, 'f', -1, 64)
}

// FormatMiB formats a size in MiB as a string such as "256 MiB" or "1.5 GiB".
func FormatMiB(mib int64) string {
	if mib < 1024 && mib > -1024 {
		return fmt.Sprintf("%d MiB", mib)
	}
	tenths := math.Round(float64(mib) / 1024 * 10)
	return strconv.FormatFloat(tenths/10, 'f', -1, 64) + " GiB"
}

// FormatBytes formats a size in bytes as a string such as "4.2 MiB". Sizes below 1 KiB are shown in bytes.
func FormatBytes(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%d bytes", n)
	}
	size, unit := float64(n)/1024, 0
	const prefixes = "KMGT"
	for size >= 1024 && unit < len(prefixes)-1 {
		size /= 1024
		unit++
	}
	return fmt.Sprintf("%g %ciB", math.Round(size*10)/10, prefixes[unit])
}

// FormatShare formats thousandths of a device as a fraction, such as "0.5" for 500.
func FormatShare(thousandths int) string { return FormatCPU(int64(thousandths)) }

// ParseBytes parses a size such as "512MiB", "1.5 GiB" or "64k" and returns the number of bytes. The units K, M, G and
// T are powers of 1024 and take an optional iB or B suffix. A bare number is interpreted as bytes.
func ParseBytes(s string) (int64, error) {
	text := strings.TrimSpace(s)
	digits := strings.TrimRight(text, "iBbKkMmGgTt ")
	unit := strings.ToLower(strings.TrimSpace(text[len(digits):]))
	n, err := strconv.ParseFloat(digits, 64)
	// ParseFloat also accepts exponents, hexadecimal numbers, Inf and NaN. Reject those by their letters.
	if err != nil || n < 0 || strings.ContainsAny(digits, "eExXpPnN") {
		return 0, fmt.Errorf("invalid size %.40q: use a size such as 512MiB", s)
	}
	unit = strings.TrimSuffix(strings.TrimSuffix(unit, "b"), "i")
	power := strings.Index("kmgt", unit) + 1
	switch {
	case unit == "":
		power = 0
	case len(unit) > 1 || power == 0:
		return 0, fmt.Errorf("invalid unit in %.40q: use a size such as 512MiB", s)
	}
	n *= math.Pow(1024, float64(power))
	if n > math.MaxInt64/2 {
		return 0, fmt.Errorf("size %.40q is too large", s)
	}
	return int64(n), nil
}

// Earliest returns the earlier of two times. A zero time means never.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() {
		return b
	}
	if !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Latest returns the later of two times.
func Latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
