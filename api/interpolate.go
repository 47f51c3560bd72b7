package api

import "strings"

// RuntimeRoots returns the name prefixes of the variables that the client interpolates when an instance starts. All
// other variables must be known when the task file is parsed.
func RuntimeRoots() []string { return []string{"node", "attr", "meta", "CUBE_"} }

// IsRuntimeName reports whether name is a variable or secret that only the client can resolve.
func IsRuntimeName(name string) bool {
	for _, r := range RuntimeRoots() {
		if name == r && r != "CUBE_" || strings.HasPrefix(name, r+".") || r == "CUBE_" && strings.HasPrefix(name, r) {
			return true
		}
	}
	_, secret := ParseSecretReference(name)
	return secret
}

// Interpolate expands runtime variables of the form ${name} in s, resolving them with the lookup function. Names that
// cannot be resolved are returned in order of appearance. Any other ${...} expression is left for the instance's shell
// to expand.
func Interpolate(s string, lookup func(name string) (string, bool)) (out string, unknown []string) {
	if !strings.Contains(s, "${") {
		return s, nil
	}
	var b strings.Builder
	for {
		i := strings.Index(s, "${")
		if i < 0 {
			break
		}
		end := strings.IndexByte(s[i:], '}')
		if end < 0 {
			break
		}
		// Only the innermost expression can be a runtime variable, as in ${HOST:-${node.name}}.
		inner := strings.LastIndex(s[i:i+end], "${")
		i, end = i+inner, end-inner
		name := strings.TrimSpace(s[i+2 : i+end])
		b.WriteString(s[:i])
		if !IsRuntimeName(name) {
			b.WriteString("${")
			s = s[i+2:]
			continue
		}
		if value, ok := lookup(name); ok {
			b.WriteString(value)
		} else {
			unknown = append(unknown, name)
		}
		s = s[i+end+1:]
	}
	b.WriteString(s)
	return b.String(), unknown
}
