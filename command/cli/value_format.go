package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

// None is the placeholder for empty values. It keeps tables easy to parse with tools such as awk.
const None = "<none>"

// shortID is the length that IDs are truncated to unless -verbose is set.
const shortID = 8

// SortedKeys returns the keys of m in order.
func SortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

// OrNone returns s, or None if it is empty.
func OrNone(s string) string {
	if s == "" {
		return None
	}
	return s
}

// CountOf returns a number with its noun, such as "1 task" or "2 tasks".
func CountOf(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// Duration formats d in its two largest units: 3m12s, 2d4h, 10mo12d. A month is 30 days.
func Duration(d time.Duration) string {
	if d < time.Second {
		return "0s"
	}
	units := []struct {
		name string
		size time.Duration
	}{
		{"y", brief.Year}, {"mo", brief.Month}, {"d", brief.Day}, {"h", time.Hour},
		{"m", time.Minute}, {"s", time.Second},
	}
	for i, u := range units {
		if d < u.size {
			continue
		}
		out := fmt.Sprintf("%d%s", d/u.size, u.name)
		if i+1 < len(units) {
			if rest := (d % u.size) / units[i+1].size; rest > 0 {
				out += fmt.Sprintf("%d%s", rest, units[i+1].name)
			}
		}
		return out
	}
	return "0s"
}

// Format controls how times and IDs are displayed. They are abbreviated unless verbose is set.
type Format struct {
	Now     time.Time
	Verbose bool
}

// Ago formats t as a relative time. Times in the future, for example due to clock skew, are shown as "0s ago".
func (f Format) Ago(t time.Time) string {
	switch {
	case t.IsZero():
		return None
	case f.Verbose:
		return t.In(f.Now.Location()).Format(time.RFC3339)
	}
	return Duration(f.Now.Sub(t)) + " ago"
}

// ID formats an ID, which is abbreviated unless Verbose is set.
func (f Format) ID(id string) string {
	if !f.Verbose && len(id) > shortID {
		id = id[:shortID]
	}
	return OrNone(id)
}

// CPUShare formats used and total CPU in cores: "0.5/4".
func CPUShare(used, total int64) string { return api.FormatCPU(used) + "/" + api.FormatCPU(total) }

// MiBShare formats used and total memory or disk space, such as "0.5/7.7 GiB". The total determines the unit.
func MiBShare(used, total int64) string {
	if total < 1024 {
		return fmt.Sprintf("%d/%d MiB", used, total)
	}
	gib := func(mib int64) string {
		tenths := (mib*10 + 512) / 1024 // of a GiB, rounded to the nearest
		return strconv.FormatFloat(float64(tenths)/10, 'f', -1, 64)
	}
	return gib(used) + "/" + gib(total) + " GiB"
}

// Percent formats held/total as an integer percentage. It rounds up so that only an empty node shows 0%.
func Percent(held, total int64) string {
	if total <= 0 {
		return "-"
	}
	return fmt.Sprintf("%d%%", (100*held+total-1)/total)
}

// ReservedOf formats how much of a resource is reserved: "6.8 GiB (85%)".
func ReservedOf[N int | int64](format func(N) string, held, total N) string {
	if total <= 0 {
		return format(held)
	}
	return format(held) + " (" + Percent(int64(held), int64(total)) + ")"
}

// YesNo returns "yes" or "no".
func YesNo(v bool) string {
	if v {
		return "yes"
	}
	return "no"
}

// ShellQuote shell-quotes word if necessary.
func ShellQuote(word string) string {
	plain := func(r rune) bool {
		return (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') ||
			strings.ContainsRune("-_./+:@%=", r)
	}
	allPlain := strings.TrimFunc(word, plain) == ""
	if word != "" && allPlain {
		return word
	}
	return Printable("'" + strings.ReplaceAll(word, "'", `'\''`) + "'")
}
