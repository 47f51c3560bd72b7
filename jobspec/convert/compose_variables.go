package convert

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/jobspec/shell"
)

// composeVariable is a variable referenced as ${NAME} in a Compose file. It is converted to a task file variable.
type composeVariable struct {
	name        string
	line        int      // line where the variable is first used
	defaults    []string // constant defaults, without duplicates
	defaultLine int      // line of the last new default
	derived     bool     // true if used with :+ or with a non-constant default
	message     string   // message in ${NAME:?message}
	number      bool     // true if used as a number
	used        bool
	inEnv       bool // true if its value is put into the environment
	inCommand   bool // true if used in a command or a health check, where passwords are common
	hostname    bool // true if used in the host of a route
	public      bool // true if used in a field that doesn't allow sensitive values
}

// defaultValue returns the variable's default value, if any.
func (v *composeVariable) defaultValue() (string, bool) {
	switch {
	case len(v.defaults) == 1 && !v.derived:
		return v.defaults[0], true
	case len(v.defaults) > 0 || v.derived:
		return "", true
	}
	return "", false
}

// use records that the task file refers to the variable. If secret is true, the field allows sensitive values.
func (v *composeVariable) use(secret bool) {
	v.used = true
	v.inEnv = v.inEnv || secret
	v.public = v.public || !secret
}

// collectDefaults records the variable defaults in s. It must be run on the whole file before any value is converted.
func (c *compose) collectDefaults(s string, line, depth int) {
	if depth > maxDepth {
		return
	}
	parts, _ := shell.Scan(s)
	for _, ref := range parts {
		if ref.Name == "" {
			continue
		}
		v := c.variable(ref.Name, line)
		switch ref.Operator {
		case ":-", "-":
			if len(variablesIn(ref.Word)) > 0 {
				v.derived = true
			} else if d, _ := c.resolved(ref.Word); !slices.Contains(v.defaults, d) {
				v.defaults = append(v.defaults, d)
				v.defaultLine = line
			}
		case ":+", "+":
			v.derived = true
		case ":?", "?":
			v.message = ref.Word
		}
		c.collectDefaults(ref.Word, line, depth+1)
	}
}

// variablesIn returns the names of the variables that s refers to, except those in defaults.
func variablesIn(s string) (names []string) {
	parts, _ := shell.Scan(s)
	for _, p := range parts {
		if p.Name != "" {
			names = append(names, p.Name)
		}
	}
	return names
}

func (c *compose) variable(name string, line int) *composeVariable {
	v := c.variables[name]
	if v == nil {
		v = &composeVariable{name: name, line: line}
		c.variables[name] = v
		c.order = append(c.order, v)
	}
	return v
}

// text converts a string that may contain variables. If secret is true, the field allows sensitive variables.
func (c *compose) text(t *tree, secret bool) text { return c.expand(t.text, t.line, secret, 0) }

func (c *compose) expand(s string, line int, secret bool, depth int) text {
	parts, ok := shell.Scan(s)
	if !ok {
		c.warn(line, strconv.Quote(short(s)), "the text from a ${ that starts no valid reference is taken literally",
			"write $${ instead")
	}
	out := text{}
	for _, p := range parts {
		if p.Name == "" {
			out = append(out, part{literal: p.Literal})
			continue
		}
		out = append(out, part{expression: c.expression(p, line, secret, depth)})
	}
	if len(out) == 0 {
		out = literal("")
	}
	return out
}

// expression converts a variable reference to an HCL expression.
func (c *compose) expression(ref shell.Part, line int, secret bool, depth int) string {
	v := c.variable(ref.Name, line)
	v.use(secret)
	name := "var." + identifier(ref.Name)
	if depth > 8 { // Limit the depth, because task files don't allow deeply nested expressions.
		return name
	}
	word := func() string { return c.expand(ref.Word, line, secret, depth+1).String() }
	value, set := c.dotEnv[ref.Name]
	empty := name + ` == ""`
	switch ref.Operator {
	case ":-", "-":
		applies := v.derived || len(v.defaults) > 1 // Otherwise, the word is the variable's own default.
		if set {
			applies = value == "" && ref.Operator == ":-"
		}
		if applies && ref.Word != "" {
			return empty + " ? " + word() + " : " + name
		}
	case ":+", "+":
		if set && ref.Operator == "+" {
			return word()
		}
		return empty + ` ? "" : ` + word()
	case "":
		if d, _ := v.defaultValue(); d != "" && !set {
			c.warn(line, "${"+ref.Name+"}", "if the variable is not set, Compose uses an empty value here, but Cube uses the default from line "+strconv.Itoa(v.defaultLine), "")
		}
	}
	return name
}

func identifier(name string) string {
	if !hclsyntax.ValidIdentifier(name) {
		return "v" + name
	}
	return name
}

// resolved returns s with its variables replaced by their values in .env, or else by their defaults. It is used for
// fields that must be constant, and returns false if a variable has neither.
func (c *compose) resolved(s string) (string, bool) {
	out, err := shell.Substitute(s, func(name string) (string, bool) {
		value, set := c.dotEnv[name]
		return value, set
	})
	if err != nil { // The variable may have a default in another place.
		out, err = shell.Substitute(s, c.current)
	}
	return out, err == nil
}

// current returns the value that a variable has unless the user sets it.
func (c *compose) current(name string) (string, bool) {
	if value, set := c.dotEnv[name]; set {
		return value, true
	}
	if v := c.variables[name]; v != nil {
		return v.defaultValue()
	}
	return "", false
}

// freeze is like resolved, but records a finding if s has variables. It returns s if one of them has no value.
func (c *compose) freeze(s string, line int, what string) string {
	if names := variablesIn(s); len(names) > 0 {
		c.warn(line, what, "variables are not supported here, so the task file does not follow "+
			short(strings.Join(names, ", ")), "check the result")
	}
	if out, ok := c.resolved(s); ok {
		return out
	}
	return s
}

// constant returns the scalar t with each variable replaced as in resolved. It records a finding if t contains any
// variables.
func (c *compose) constant(t *tree, what string) (string, bool) {
	if !t.isScalar() {
		c.drop(t.line, what, "must be a single value", "")
		return "", false
	}
	s, ok := c.resolved(t.text)
	switch {
	case !ok:
		c.drop(t.line, what, "variables are not supported here, and "+short(t.text)+" has no default",
			"use a literal value")
	case len(variablesIn(t.text)) > 0:
		c.warn(t.line, what, "variables are not supported here, so the value "+short(s)+" is used",
			"change it in the task file")
	}
	return s, ok
}

// number converts an integer field, which may be a literal or a variable reference.
func (c *compose) number(t *tree, what string) (string, bool) {
	if parts, _ := shell.Scan(t.text); t.isScalar() && len(parts) == 1 && parts[0].Name != "" {
		v := c.variable(parts[0].Name, t.line)
		d, given := c.current(v.name)
		_, err := strconv.Atoi(d)
		if !v.derived && len(v.defaults) <= 1 && (!given || err == nil) {
			v.number = true
			v.use(false)
			return "var." + identifier(v.name), true
		}
	}
	s, ok := c.constant(t, what)
	if !ok {
		return "", false
	}
	n, err := strconv.Atoi(strings.ReplaceAll(s, "_", ""))
	if err != nil {
		c.drop(t.line, what, "must be a whole number, got "+short(s), "")
		return "", false
	}
	return strconv.Itoa(n), true
}
