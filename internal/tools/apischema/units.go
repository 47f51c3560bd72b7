package apischema

import (
	"reflect"
	"regexp"
	"strings"
	"time"
)

var (
	units = regexp.MustCompile(
		`\b(thousandths of a (core|device)|MiB|bytes|(Unix |milli)?seconds|per second|percent(age)?|points)\b`)
	// noUnit matches a comment that explains why a number has no unit of its own.
	noUnit       = regexp.MustCompile(`\b(number of|score|unit depends on)\b`)
	quantityName = regexp.MustCompile(`CPU|Memory|Disk|Swap|Size|Bytes|Length|Share|Held|Percent|Timeout|Seconds`)
)

// unitOf returns the first unit in the comment of a numeric field. ok is false if a quantity has none. The API uses
// int64 and floats for quantities, and the other integers for counts, ports and indexes, with a few exceptions.
func unitOf(f reflect.StructField, comment string) (unit string, ok bool) {
	t := f.Type
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	v := reflect.Zero(t)
	switch {
	case t == reflect.TypeFor[time.Duration]():
		return "nanoseconds", true
	case t.Kind() == reflect.Uint8, !v.CanInt() && !v.CanUint() && !v.CanFloat():
		return "", true
	}
	unit = strings.Replace(units.FindString(comment), "percentage", "percent", 1)
	quantity := t.Kind() == reflect.Int64 || v.CanFloat() || quantityName.MatchString(f.Name)
	return unit, unit != "" || !quantity || noUnit.MatchString(comment)
}
