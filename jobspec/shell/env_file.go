package shell

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"cube/api/textfile"
)

// LineError is an error in an env file. Any part of a value may be secret, so it quotes none.
type LineError struct {
	Line int
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

// EnvParser reads NAME=value lines as Compose does.
type EnvParser struct {
	// Lookup finds the variables that values refer to. Earlier lines are only searched after it.
	Lookup Lookup
	// OnUnset is told of each value that refers to a variable that is not set, and so counts as empty. If it is nil,
	// such a value is an error.
	OnUnset func(line int, key string)
	// Raw takes the values as they stand, as 'docker run --env-file' does.
	Raw bool
}

// ParseEnvFile is EnvParser.Parse with only a Lookup.
func ParseEnvFile(saved string, env map[string]string, lookup Lookup) (size int, err error) {
	return EnvParser{Lookup: lookup}.Parse(saved, env)
}

// Parse adds a file's values to env. It returns their total size, which references can make larger than the file. An
// error is a *LineError.
func (p EnvParser) Parse(saved string, env map[string]string) (size int, _ error) {
	rest := textfile.Decode(saved)
	line := 1
	for rest != "" {
		e, err := p.readEntry(rest, env)
		size += len(e.value)
		switch {
		case size > maxText:
			err = errTooLarge
		case !utf8.ValidString(e.name+e.value) || strings.Contains(e.name+e.value, "\x00"):
			err = errors.New("it is not UTF-8 text: save the file as UTF-8")
		}
		if err != nil {
			return size, &LineError{line, err}
		}
		if e.set {
			env[e.name] = e.value
		}
		if e.lacksVariable {
			p.OnUnset(line, e.name)
		}
		line += strings.Count(rest[:len(rest)-len(e.rest)], "\n")
		rest = e.rest
	}
	return size, nil
}

// entry is a line of an env file, or the lines of a value in quotes.
type entry struct {
	name, value   string
	set           bool
	lacksVariable bool
	rest          string // the text that follows
}

func (p EnvParser) readEntry(text string, env map[string]string) (e entry, err error) {
	text = strings.TrimLeftFunc(text, func(r rune) bool { return r != '\n' && unicode.IsSpace(r) })
	line, next, _ := strings.Cut(text, "\n")
	e.rest = next
	if line == "" || line[0] == '#' {
		return e, nil
	}
	var valueStart int
	if p.Raw {
		e.name, e.value, e.set = strings.Cut(line, "=")
	} else {
		e.name, valueStart, err = readName(line)
	}
	if err != nil || e.set {
		return e, err
	}
	if valueStart == 0 { // A name by itself passes a variable on.
		e.value, e.set = p.Lookup(e.name)
		return e, nil
	}
	s := substitution{lookup: func(name string) (value string, set bool) {
		value, set = p.Lookup(name)
		if !set {
			value, set = env[name]
		}
		return value, set
	}}
	if p.OnUnset != nil {
		s.onUnset = func(string) { e.lacksVariable = true }
	}
	e.set = true
	e.value, e.rest, err = readValue(text[valueStart:], s)
	return e, err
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
		return line, 0, errors.New("must be in the form NAME=value")
	}
	return fields[0], valueStart, nil
}

// readValue reads the value at the start of s. A quoted value can span several lines.
func readValue(s string, variables substitution) (value, rest string, err error) {
	s = strings.TrimLeft(s, " \t")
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
	if err := checkRequirement(value, variables.lookup); err != nil {
		return "", rest, err
	}
	value, err = variables.expand(value, 0)
	if errors.Is(err, errUnset) || errors.Is(err, errReference) {
		err = fmt.Errorf(`%w; to keep a "$", put the value in single quotes`, err)
	}
	return value, rest, err
}

// checkRequirement explains a value that is nothing but ${NAME:?message}. Such a name is no piece of a password.
func checkRequirement(value string, lookup Lookup) error {
	parts, _ := Scan(value)
	if len(parts) != 1 || !strings.HasSuffix(parts[0].Operator, "?") || strings.Contains(parts[0].Word, "$") {
		return nil
	}
	if _, err := Substitute(value, lookup); err == nil {
		return nil
	}
	text := "required variable " + parts[0].Name + " is missing a value: " + parts[0].Word
	return errors.New(strings.TrimSuffix(text, ": "))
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
