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

// Brief formats a duration without trailing zero units, such as "5m" instead of "5m0s".
func Brief(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
