package convert

import "strings"

// commandLine reads a command given as a list, or as a string that is split using shell rules.
func (s *service) commandLine(e entry) ([]text, bool) {
	if e.value.isList() {
		return s.texts(e), true
	}
	if !e.value.isScalar() {
		return nil, true
	}
	list, ok := words(e.value.text)
	if !ok {
		s.drop(e.line, e.key, "unterminated quote", "")
		return nil, false
	}
	out := make([]text, len(list))
	for i, word := range list {
		out[i] = s.expand(word, e.line, false, 0)
	}
	return out, true
}

// texts reads a list of strings.
func (s *service) texts(e entry) []text {
	var out []text
	for _, item := range e.value.items {
		if item.isScalar() || item.isNull() {
			out = append(out, s.text(item, false))
			continue
		}
		s.drop(item.line, e.key, "list entries must be strings", "")
	}
	return out
}

func (s *service) readEntrypoint(e entry) {
	line, ok := s.commandLine(e)
	switch {
	case !ok || e.value.isNull():
	case len(line) == 0:
		s.drop(e.line, "entrypoint", "Cube cannot clear an image's entrypoint",
			"specify the executable with config { entrypoint = [...] }")
	default:
		config := s.task.ensure("config", e.line)
		config.attr("entrypoint", list(expressions(line)), e.line).named(s.path + ".entrypoint")
	}
}

func (s *service) readCommand(e entry) {
	line, ok := s.commandLine(e)
	if !ok || e.value.isNull() {
		return
	}
	if len(line) == 0 {
		s.drop(e.line, "command", "Cube cannot clear an image's default command", "")
		return
	}
	s.task.attr("command", line[0].String(), e.line).named(s.path + ".command")
	if len(line) > 1 {
		s.task.attr("args", list(expressions(line[1:])), e.line).named(s.path + ".command")
	}
}

// words splits a command line using shell rules but performs no expansion. Quotes group words, a backslash escapes the
// next character, and ${...} is never split. ok is false if a quote is unterminated.
func words(s string) (list []string, ok bool) {
	var b strings.Builder
	var open rune
	inWord, escaped, depth := false, false, 0
	for i, r := range s {
		switch {
		case escaped:
			b.WriteRune(r)
			escaped = false
		case r == '\\' && open != '\'':
			escaped = true
			inWord = true
		case open != 0 && r == open:
			open = 0
		case open == 0 && depth == 0 && (r == '"' || r == '\''):
			open = r
			inWord = true
		case open == 0 && depth == 0 && strings.ContainsRune(" \t\n\r", r):
			if inWord {
				list = append(list, b.String())
				b.Reset()
			}
			inWord = false
		default:
			if r == '{' && (depth > 0 || i > 0 && s[i-1] == '$') {
				depth++
			} else if r == '}' && depth > 0 {
				depth--
			}
			b.WriteRune(r)
			inWord = true
		}
	}
	if inWord {
		list = append(list, b.String())
	}
	return list, open == 0 && !escaped
}
