package convert

import (
	"regexp"
	"slices"
	"strings"

	"cube/api"
	"cube/jobspec"
)

// renderValid renders the draft until package jobspec accepts it. It removes everything that jobspec rejects, and
// reports the reasons. So the result is always a valid task file, and the converters do not have to repeat Cube's
// rules.
func (c *conversion) renderValid(values map[string]string) ([]byte, error) {
	const name = "converted.hcl"
	for range maxRounds {
		text := c.draft.render()
		if len(text) > api.MaxSourceBytes {
			return nil, api.Errorf(api.CodeInvalid, "%s: the task file would be too large: the limit is %d bytes",
				c.FileName, api.MaxSourceBytes)
		}
		diags := jobspec.Diagnostics(text, name, values)
		if len(diags) == 0 {
			return jobspec.Format(text, name)
		}
		removed := map[*node]bool{}
		for _, f := range diags {
			path := c.draft.at(f.Line)
			if len(path) == 0 {
				return nil, api.Errorf(api.CodeInvalid, "%s: nothing in this file can run in Cube: %s",
					c.FileName, c.firstDropped(f.Text))
			}
			value := path[len(path)-1]
			if value.toggleQuotes(f.Text) || c.replaceImage(path, f.Text) {
				continue
			}
			n := nodeToRemove(path)
			if !removed[n] {
				c.drop(n.origin, title(path), value.reason(f.Text), "")
			}
			removed[n] = true
		}
		c.draft.remove(removed)
	}
	return nil, api.Errorf(api.CodeInvalid, "%s: too much of this file cannot run in Cube, for example: %s",
		c.FileName, c.firstDropped("?"))
}

// nodeToRemove returns the node to remove if the last one of a path is invalid: the outermost block that would have
// another meaning without it. A constraint without its operator is another constraint, but a check without its timeout
// is still the same check.
func nodeToRemove(path []*node) *node {
	optional := map[string][]string{
		"constraint": {}, "volume": {}, "periodic": {}, "parameterized": {}, "dispatch_payload": {},
		"affinity": {"weight"}, "spread": {"weight"}, "depends_on": {"timeout"}, "variable": {"description"},
		"check": {"interval", "timeout", "start_period", "success_before_passing", "failures_before_critical",
			"restart_after"},
	}
	for i, n := range path[:len(path)-1] {
		if keys, ok := optional[n.key]; ok && n.isBlock && !slices.Contains(keys, path[i+1].key) {
			return n
		}
	}
	return path[len(path)-1]
}

// toggleQuotes changes a number or boolean in quotes to one without, or the other way around. Compose and Nomad convert
// these to the type that a key needs; a task file does not. It reports false if the value is something else, or has
// been converted before.
func (n *node) toggleQuotes(rejected string) bool {
	inner := strings.Trim(n.value, `"`)
	if n.isBlock || n.original != "" || !regexp.MustCompile(`^(-?\d+(\.\d+)?|true|false)$`).MatchString(inner) {
		return false
	}
	n.original = n.value
	n.rejected = rejected
	if inner == n.value {
		inner = quote(inner)
	}
	n.value = inner
	return true
}

// reason returns why a value was rejected. If convert has changed a number to text, it returns why the number was
// rejected.
func (n *node) reason(rejected string) string {
	if strings.HasPrefix(n.value, `"`) && n.rejected != "" {
		return n.rejected
	}
	return rejected
}
