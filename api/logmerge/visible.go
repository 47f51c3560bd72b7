package logmerge

import (
	"bytes"
	"regexp"
)

// TabSpaces is how the command line shows a tab in a log.
const TabSpaces = "    "

// Matches reports whether a line matches as a person sees it: without color codes and a final carriage return. The
// pattern may have tabs, or the spaces that stand for them.
func Matches(pattern *regexp.Regexp, line []byte) bool {
	line = bytes.TrimSuffix(StripColors(line), []byte("\r"))
	if pattern.Match(line) {
		return true
	}
	return bytes.ContainsRune(line, '\t') && pattern.Match(bytes.ReplaceAll(line, []byte("\t"), []byte(TabSpaces)))
}

// StripColors returns text without its color codes. Other escape codes stay, because Cube shows them as text.
func StripColors(text []byte) []byte {
	at := bytes.IndexByte(text, '\x1b')
	if at < 0 {
		return text
	}
	plain := make([]byte, 0, len(text))
	for ; at >= 0; at = bytes.IndexByte(text, '\x1b') {
		n := ColorLength(text[at:])
		if n == 0 {
			at++ // This is not a color code, so keep the escape character.
		}
		plain = append(plain, text[:at]...)
		text = text[at+n:]
	}
	return append(plain, text...)
}

// ColorLength returns the length of the color code (SGR) at the start of text, or 0. "Erase in line", which ends with
// K, counts too, because grep and gcc add it to their colors.
func ColorLength[T string | []byte](text T) int {
	if len(text) < 2 || text[0] != '\x1b' || text[1] != '[' {
		return 0
	}
	for i := 2; i < len(text); i++ {
		c := text[i]
		switch {
		case c == 'm' || c == 'K':
			return i + 1
		case c != ';' && c != ':' && (c < '0' || c > '9'):
			return 0
		}
	}
	return 0
}
