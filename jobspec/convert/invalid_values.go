package convert

import (
	"regexp"
	"slices"
	"strings"

	"cube/api"
	"cube/jobspec"
)

// renderValid renders the draft, removes anything that jobspec rejects, and repeats until the result is valid. Each
// removal is recorded as a finding. This saves the converters from duplicating Cube's validation rules.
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
			path := c.draft.nodesAtLine(f.Line)
			if len(path) == 0 {
				return nil, api.Errorf(api.CodeInvalid, "%s: nothing in this file could be converted: %s",
					c.FileName, c.firstDropped(f.Message))
			}
			value := path[len(path)-1]
			if value.toggleQuotes(f.Message) || c.replaceImage(path, f.Message) {
				continue
			}
			n := nodeToRemove(path)
			if !removed[n] {
				c.drop(n.origin, title(path), value.reason(f.Message), "")
			}
			removed[n] = true
		}
		c.draft.remove(removed)
	}
	return nil, api.Errorf(api.CodeInvalid, "%s: too many settings could not be converted, for example: %s",
		c.FileName, c.firstDropped("?"))
}

// nodeToRemove decides what to remove when the last node in path is invalid. If dropping only that node would change
// the meaning of an enclosing block, the whole block is removed. For example, a check still works without its timeout,
// but a constraint changes meaning without its operator.
func nodeToRemove(path []*node) *node {
	optional := map[string][]string{
		"route": {}, "constraint": {}, "volume": {}, "periodic": {}, "parameterized": {}, "dispatch_payload": {},
		"artifact": {},
		"affinity": {"weight"}, "spread": {"weight"}, "depends_on": {"timeout"}, "variable": {"description"},
		"check": {"interval", "timeout", "start_period", "success_before_passing", "failures_before_critical",
			"restart_after"},
	}
	for i, n := range path[:len(path)-1] {
		keys, ok := optional[n.key]
		if !ok {
			continue
		}
		if n.isBlock && !slices.Contains(keys, path[i+1].key) {
			return n
		}
	}
	return path[len(path)-1]
}

// toggleQuotes adds or removes the quotes around a number or boolean, because Nomad converts types
// implicitly and task files don't. It returns false if the value has any other type or has already been toggled.
func (n *node) toggleQuotes(rejected string) bool {
	if n.isBlock || n.original != "" {
		return false
	}
	inner := strings.Trim(n.value, `"`)
	if !regexp.MustCompile(`^(-?\d+(\.\d+)?|true|false)$`).MatchString(inner) {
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

// reason returns the error to report for a rejected value. If the value was retried with quotes added (see
// toggleQuotes), the error from the first attempt is returned, because it describes what the user wrote.
func (n *node) reason(rejected string) string {
	if strings.HasPrefix(n.value, `"`) && n.rejected != "" {
		return n.rejected
	}
	return rejected
}
