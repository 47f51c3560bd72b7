package launch

import (
	"fmt"

	"cube/api"
)

// MaxRendered limits the size of the text that an interpolator produces. The scheduler doesn't account for this memory.
const MaxRendered = 8 << 20

// ErrRenderedTooLarge describes the condition that TooLarge reports.
var ErrRenderedTooLarge = fmt.Errorf("the task's settings and templates exceed %d MiB after expanding variables",
	MaxRendered>>20)

// Interpolator expands ${name} references in a task's string fields and records any undefined variables.
type Interpolator struct {
	Lookup  func(string) (string, bool)
	Unknown []string
	Size    int // total bytes of text and substituted values so far
}

// TooLarge reports whether the limit was exceeded, in which case the results are incomplete.
func (i *Interpolator) TooLarge() bool { return i.Size > MaxRendered }

// Text expands the references in s.
func (i *Interpolator) Text(s string) string {
	i.Size += len(s)
	out, unknown := api.Interpolate(s, func(name string) (string, bool) {
		if i.TooLarge() { // A single string can expand to hundreds of megabytes, so stop early.
			return "", true
		}
		value, ok := i.Lookup(name)
		i.Size += len(value)
		return value, ok
	})
	i.Unknown = append(i.Unknown, unknown...)
	return out
}

// value recursively expands ${name} references in a driver's config block. Lists and maps are copied, not modified in
// place.
func (i *Interpolator) value(v any) any {
	switch v := v.(type) {
	case string:
		return i.Text(v)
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
			out[k] = i.Text(v[k])
		}
		return out
	}
	return v
}

func (i *Interpolator) list(in []string) []string {
	if len(in) == 0 {
		return nil
	}
	out := make([]string, len(in))
	for n := range in {
		out[n] = i.Text(in[n])
	}
	return out
}

// VariablesOf returns a function that resolves runtime variables. The function also sees variables that are added to
// env later.
func VariablesOf(env map[string]string, n *api.Node, address string) func(string) (string, bool) {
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
