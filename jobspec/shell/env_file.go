package shell

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// ParseEnvFile reads NAME=value lines as Compose does, and adds them to env. A reference in a value is looked up with
// lookup, and then in env. It returns the total size of the values, which references can make larger than text.
func ParseEnvFile(text string, env map[string]string, lookup Lookup) (size int, err error) {
	both := func(name string) (value string, set bool) {
		value, set = lookup(name)
		if !set {
			value, set = env[name]
		}
		return value, set
	}
	rest := strings.TrimPrefix(text, "\uFEFF")
	for {
		rest = strings.TrimLeftFunc(rest, unicode.IsSpace)
		if rest == "" {
			return size, nil
		}
		start := len(text) - len(rest)
		line, next, _ := strings.Cut(rest, "\n")
		if line[0] == '#' {
			rest = next
			continue
		}
		var value string
		name, valueStart, err := readName(line)
		set := true
		switch {
		case err == nil && valueStart == 0: // A name by itself passes a variable on.
			value, set = lookup(name)
			rest = next
		case err == nil:
			value, rest, err = readValue(rest[valueStart:], both)
		}
		size += len(value)
		if size > maxText {
			err = errTooLarge
		}
		if err != nil {
			return size, fmt.Errorf("line %d: %w", 1+strings.Count(text[:start], "\n"), err)
		}
		if set {
			env[name] = value
		}
	}
}

// readName returns the name that a line sets, and the index at which its value starts, or 0 if there is no value.
func readName(line string) (name string, valueStart int, err error) {
	if i := strings.IndexAny(line, "=:"); i >= 0 {
		line, valueStart = line[:i], i+1
	}
	fields := strings.Fields(line)
	if len(fields) == 2 && fields[0] == "export" {
		fields = fields[1:]
	}
	invalid := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsNumber(r) && !strings.ContainsRune("_.-[]", r)
	}
	if len(fields) != 1 || strings.ContainsFunc(fields[0], invalid) {
		return "", 0, errors.New("must be in the form NAME=value")
	}
	return fields[0], valueStart, nil
}

// readValue reads the value at the start of s. A quoted value can span several lines.
func readValue(s string, lookup Lookup) (value, rest string, err error) {
	s = strings.TrimLeft(s, " \t\r")
	if strings.HasPrefix(s, "'") { // Nothing is substituted in single quotes.
		return unquote(s)
	}
	if strings.HasPrefix(s, `"`) {
		value, rest, err = unquote(s)
		if err != nil {
			return value, rest, err
		}
	} else {
		value, rest, _ = strings.Cut(s, "\n")
		value, _, _ = strings.Cut(value, " #")
		value = strings.TrimRightFunc(value, unicode.IsSpace)
	}
	value, err = Substitute(value, lookup)
	if errors.Is(err, errUnset) || errors.Is(err, errReference) {
		err = fmt.Errorf(`%w; to keep a "$", put the value in single quotes`, err)
	}
	return value, rest, err
}

// unquote reads the quoted text at the start of s. In single quotes, only the quote itself can be escaped.
func unquote(s string) (value, rest string, err error) {
	quote := s[0]
	var out strings.Builder
	s = s[1:]
	for s != "" {
		var text string
		var n int
		switch {
		case s[0] == quote:
			return out.String(), s[1:], nil
		case s[0] != '\\' || len(s) == 1:
			text, n = s[:1], 1
		case s[1] == quote:
			text, n = s[1:2], 2
		case quote == '"':
			text, n = unescape(s)
		default:
			text, n = s[:2], 2
		}
		out.WriteString(text)
		s = s[n:]
	}
	return "", "", errors.New("the closing quote is missing")
}

// unescape returns the text of the escape sequence at the start of s, and the length of the sequence.
func unescape(s string) (text string, n int) {
	if i := strings.IndexByte(`abfnrtv\`, s[1]); i >= 0 {
		return "\a\b\f\n\r\t\v\\"[i : i+1], 2
	}
	if s[1] == '$' {
		return "$$", 2 // Substitute turns this into "$".
	}
	if s[1] == '0' && len(s) >= 5 {
		if code, err := strconv.ParseUint(s[2:5], 8, 8); err == nil {
			return string(rune(code)), 5
		}
	}
	return s[:2], 2
}
