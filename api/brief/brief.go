// Package brief shortens texts, lists and durations for messages, and reads durations.
package brief

import (
	"fmt"
	"strings"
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
