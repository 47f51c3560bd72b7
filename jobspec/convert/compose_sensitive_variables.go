package convert

import (
	"regexp"
	"strconv"
)

// declare adds the variable declarations to the top of the file. It returns dummy values for variables that have no
// default, so that the file can be validated.
func (c *compose) declare() map[string]string {
	given := map[string]string{}
	var blocks []*node
	for _, v := range c.order {
		if !v.used {
			continue
		}
		b := (&node{}).block("variable", identifier(v.name), v.line).named("${" + v.name + "}")
		d, ok := v.defaultValue()
		if v.number {
			b.attr("type", "number", v.line)
		}
		if v.message != "" {
			b.attr("description", quote(v.message), v.line)
		}
		switch {
		case ok && v.number:
			n, _ := strconv.Atoi(d) // The default has already been validated by compose.number.
			b.attr("default", strconv.Itoa(n), v.line)
		case ok:
			b.attr("default", quote(d), v.line)
		default:
			if !v.public && secretName(v.name) {
				b.attr("sensitive", "true", v.line)
			}
			given[b.label] = "1"
			if v.number {
				// Give each variable a different number, to avoid conflicts if they are used as ports.
				given[b.label] = strconv.Itoa(1 + len(given))
			}
		}
		blocks = append(blocks, b)
	}
	c.draft.children = append(blocks, c.draft.children...)
	return given
}

// secretName reports whether the name of a variable suggests that its value is secret.
func secretName(name string) bool {
	const (
		words = `pass|passwd|password|passphrase|secret|token|credentials?`
		keys  = `(api|access|private|secret|encryption)_?key`
	)
	return regexp.MustCompile(`(?i)(^|_)(` + words + `|` + keys + `)(_|$)`).MatchString(name)
}
