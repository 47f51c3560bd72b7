package api

import "unicode/utf8"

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
