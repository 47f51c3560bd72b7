// Package brief shortens texts, lists and durations for messages.
package brief

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// Text truncates text to at most size bytes, including a trailing "...". It never splits a UTF-8 character.
func Text(text string, size int) string {
	const dots = "..."
	if len(text) <= size {
		return text
	}
	if size <= len(dots) {
		return ""
	}
	end := size - len(dots)
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + dots
}

// List joins the first few names and summarizes the rest, as in "a, b and 3 more".
func List(names []string, limit int) string {
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}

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
