package convert

import "cube/jobspec/shell"

// commandLine reads a command given as a list, or as a string without variables that is split using shell rules.
func (s *service) commandLine(e entry) ([]text, bool) {
	if e.value.isList() {
		return s.texts(e), true
	}
	if !e.value.isScalar() {
		return nil, true
	}
	line := s.text(e.value, false)[0].literal
	words, operator, err := shell.Split(line)
	if err != nil {
		s.drop(e.line, e.key, err.Error(), "")
		return nil, false
	}
	if operator >= 0 {
		s.warn(e.line, e.key, "no shell runs this command, so as in Compose, it ends at "+line[operator:operator+1],
			"to run all of it, use sh -c")
		words, _, _ = shell.Split(line[:operator])
	}
	out := make([]text, len(words))
	for i, word := range words {
		out[i] = literal(word)
	}
	return out, true
}

// splitLater returns the expression for a command that is a string with variables. Compose splits such a string after
// it has replaced them, so one variable can hold several words, or none.
func (s *service) splitLater(e entry) (string, bool) {
	if !e.value.isScalar() || len(variablesIn(e.value.text)) == 0 {
		return "", false
	}
	return "shellwords(" + s.text(e.value, false).String() + ")", true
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
	if words, ok := s.splitLater(e); ok {
		s.task.ensure("config", e.line).attr("entrypoint", words, e.line).named(s.path + ".entrypoint")
		return
	}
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
	if words, ok := s.splitLater(e); ok {
		s.task.attr("args", words, e.line).named(s.path + ".command") // Without a command, these are the whole line.
		return
	}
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
