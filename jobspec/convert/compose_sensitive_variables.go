package convert

import (
	"regexp"
	"strconv"
)

// declare adds the variable declarations to the top of the file. It returns values for variables that have no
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
		value, set := c.dotEnv[v.name]
		switch {
		case set:
			c.declareFromDotEnv(b, v, value)
			given[b.label] = value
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
			if v.hostname {
				given[b.label] = "host" + strconv.Itoa(len(given)) + ".example"
			}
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

// declareFromDotEnv completes the block of a variable that .env sets. The value stays in that file, because people
// commit task files.
func (c *compose) declareFromDotEnv(b *node, v *composeVariable, value string) {
	hasPassword := regexp.MustCompile(`://[^/@]*:[^/@]+@`).MatchString(value)
	if v.public && value != "" && (secretName(v.name) || hasPassword) {
		c.annotate(b, v.line, b.what, "the value in .env is not used, because it looks like a secret, and Cube can only keep it secret in env",
			"only use it in env, where 'sh -c' can read it, or set it with -var to store it unencrypted")
		return
	}
	b.attr("env_file", c.fromTaskFile(dotEnv, v.line), v.line)
	c.checkInProject(dotEnv, 1, dotEnv)
	if !v.public {
		return
	}
	unencrypted := b.attr("sensitive", "false", v.line)
	if v.inEnv || v.inCommand && !v.number {
		c.annotate(unencrypted, v.line, b.what, "the value in .env is used outside env, so it is stored unencrypted", "if it is a secret, only use it in env")
	}
}

// markCommandVariables sets inCommand for the variables in the service's commands.
func (s *service) markCommandVariables() {
	for _, e := range s.body.entries {
		if e.key == "command" || e.key == "entrypoint" || e.key == "healthcheck" {
			e.value.scalars(func(t *tree) {
				for _, name := range variablesIn(t.text) {
					s.variable(name, t.line).inCommand = true
				}
			})
		}
	}
}

// secretName reports whether the name of a variable suggests that its value is secret.
func secretName(name string) bool {
	const (
		words   = `pass|pw|salt|[a-z]*(passwd|password|passphrase|secret|token|credentials?)`
		keys    = `(api|access|private|secret|encryption)_?key`
		endings = `(pass|.pwd|key)$`
	)
	return regexp.MustCompile(`(?i)(^|_)(` + words + `|` + keys + `)(_|$)|` + endings).MatchString(name)
}
