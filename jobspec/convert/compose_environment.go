package convert

import "strings"

// readEnvironment reads a map or a list of NAME=value entries. Entries with no value become variables, because Compose
// would look them up in the shell environment.
func (s *service) readEnvironment(e entry) {
	var entries []pair
	add := func(key string, line int, value *tree) {
		if value == nil || value.isNull() {
			s.variable(key, line).used = true
			entries = append(entries, pair{key, "var." + identifier(key), line})
			return
		}
		entries = append(entries, pair{key, s.text(value, true).String(), line})
	}
	for _, item := range e.value.items {
		name, value, ok := strings.Cut(item.text, "=")
		switch {
		case !item.isScalar() || strings.ContainsAny(name, "$") || leadingName(name) != name && !ok:
			s.drop(item.line, "environment", "entries must be in the form NAME=value", "")
		case ok:
			add(name, item.line, &tree{kind: item.kind, tag: "!!str", text: value, line: item.line})
		default:
			add(name, item.line, nil)
		}
	}
	for _, v := range e.value.entries {
		if v.value.isScalar() || v.value.isNull() && leadingName(v.key) == v.key {
			add(v.key, v.line, v.value)
			continue
		}
		s.drop(v.line, "environment."+short(v.key), "must be a single value", "")
	}
	s.task.pairs("env", entries, e.line)
}

func (s *service) readEnvFile(e entry) {
	var files []string
	e.value.scalars(func(t *tree) {
		if t.tag == "!!str" {
			files = append(files, short(t.text))
		}
	})
	s.annotate(s.task.ensure("env", e.line), e.line, "env_file", "external files are not read",
		"copy the variables from "+strings.Join(files, ", ")+
			" to env, and use sensitive variables for secrets")
}
