package api

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Shorten truncates text to at most size bytes, including a trailing "...". It never splits a UTF-8 character.
func Shorten(text string, size int) string {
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

// FirstOf joins the first few names and summarizes the rest, as in "a, b and 3 more".
func FirstOf(names []string, limit int) string {
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}
