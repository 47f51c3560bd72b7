package client

import (
	"fmt"

	"cube/api"
)

// maxRendered limits the size of the text that an interpolator produces. The scheduler doesn't account for this memory.
const maxRendered = 8 << 20

// errRenderedTooLarge describes the condition that tooLarge reports.
var errRenderedTooLarge = fmt.Errorf("the task's settings and templates exceed %d MiB after expanding variables",
	maxRendered>>20)

// interpolator expands ${name} references in a task's string fields and records any undefined variables.
type interpolator struct {
	lookup  func(string) (string, bool)
	unknown []string
	size    int // total bytes of text and substituted values so far
}

// tooLarge reports whether the limit was exceeded, in which case the results are incomplete.
func (i *interpolator) tooLarge() bool { return i.size > maxRendered }

// text expands the references in s.
func (i *interpolator) text(s string) string {
	i.size += len(s)
	out, unknown := api.Interpolate(s, func(name string) (string, bool) {
		if i.tooLarge() { // A single string can expand to hundreds of megabytes, so stop early.
			return "", true
		}
		value, ok := i.lookup(name)
		i.size += len(value)
		return value, ok
	})
	i.unknown = append(i.unknown, unknown...)
	return out
}

// value recursively expands ${name} references in a driver's config block. Lists and maps are copied, not modified in
// place.
func (i *interpolator) value(v any) any {
	switch v := v.(type) {
	case string:
		return i.text(v)
	case []any:
		out := make([]any, len(v))
		for n := range v {
			out[n] = i.value(v[n])
		}
		return out
	case []string:
		return i.list(v)
	case map[string]any:
		out := make(map[string]any, len(v))
		for k := range v {
			out[k] = i.value(v[k])
		}
		return out
	case map[string]string:
		out := make(map[string]string, len(v))
		for k := range v {
			out[k] = i.text(v[k])
		}
		return out
	}
	return v
}

func (i *interpolator) list(in []string) []string {
	if len(in) == 0 {
		return nil
	}
	out := make([]string, len(in))
	for n := range in {
		out[n] = i.text(in[n])
	}
	return out
}

// variablesOf returns a function that resolves runtime variables. The function also sees variables that are added to
// env later.
func variablesOf(env map[string]string, n *api.Node, address string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		if v, ok := env[api.VariableName(name)]; ok {
			return v, true
		}
		if name == "node.address" {
			return address, true
		}
		return n.Attribute(name)
	}
}
