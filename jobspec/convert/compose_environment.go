package convert

import (
	"strings"

	"cube/jobspec/shell"
)

func (s *service) readEnvironment(e entry) {
	s.task.pairs("env", s.assignments(e.value, "environment", true), e.line)
}

// assignments reads a map or a list of NAME=value entries. Entries with no value become variables, because Compose
// would look them up in the shell environment. If secret is true, the field allows sensitive variables.
func (s *service) assignments(t *tree, key string, secret bool) []pair {
	var entries []pair
	add := func(name string, line int, value *tree) {
		if value == nil || value.isNull() {
			s.variable(name, line).use(secret)
			entries = append(entries, pair{name, "var." + identifier(name), line})
			return
		}
		entries = append(entries, pair{name, s.text(value, secret).String(), line})
	}
	for _, item := range t.items {
		name, value, ok := strings.Cut(item.text, "=")
		switch {
		case !item.isScalar() || strings.ContainsAny(name, "$") || shell.LeadingName(name) != name && !ok:
			s.drop(item.line, key, "entries must be in the form NAME=value", "")
		case ok:
			add(name, item.line, &tree{kind: item.kind, tag: "!!str", text: value, line: item.line})
		default:
			add(name, item.line, nil)
		}
	}
	for _, v := range t.entries {
		if v.value.isScalar() || v.value.isNull() && shell.LeadingName(v.key) == v.key {
			add(v.key, v.line, v.value)
			continue
		}
		s.drop(v.line, key+"."+short(v.key), "must be a single value", "")
	}
	return entries
}
