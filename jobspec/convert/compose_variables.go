package convert

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// composeVariable is a variable referenced as ${NAME} in a Compose file. It is converted to a task file variable.
type composeVariable struct {
	name     string
	line     int      // line where the variable is first used
	defaults []string // constant defaults, without duplicates
	derived  bool     // true if used with :+ or with a non-constant default
	message  string   // message in ${NAME:?message}
	number   bool     // true if used as a number
	used     bool
	public   bool // true if used in a field that doesn't allow sensitive values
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

// reference is a single ${...} reference in a Compose file.
type reference struct {
	name     string
	operator string // "", ":-", "-", ":?", "?", ":+" or "+"
	word     string // text after the operator; can contain references
}

// scan splits a string into literals and variable references. A stray $ is kept as a literal and sets ok to false.
func scan(s string) (parts []any, ok bool) {
	if strings.Count(s, "${") > maxReferences {
		// Limit the number of references, because scanning them takes quadratic time.
		return []any{s}, false
	}
	ok = true
	var b strings.Builder
	flush := func() {
		if b.Len() > 0 {
			parts = append(parts, b.String())
			b.Reset()
		}
	}
	for len(s) > 0 {
		i := strings.IndexByte(s, '$')
		if i < 0 {
			b.WriteString(s)
			break
		}
		b.WriteString(s[:i])
		s = s[i:]
		switch name := leadingName(s[1:]); {
		case strings.HasPrefix(s, "$$"):
			b.WriteByte('$')
			s = s[2:]
		case name != "":
			flush()
			parts = append(parts, reference{name: name})
			s = s[1+len(name):]
		default:
			ref, n := braced(s)
			if n == 0 {
				ok = false
				b.WriteByte('$')
				s = s[1:]
				continue
			}
			flush()
			parts = append(parts, ref)
			s = s[n:]
		}
	}
	flush()
	return parts, ok
}

func leadingName(s string) string {
	for i, r := range s {
		letter := r == '_' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z'
		if !letter && (i == 0 || r < '0' || r > '9') {
			return s[:i]
		}
	}
	return s
}

// braced parses a reference such as ${NAME} or ${NAME:-word} at the start of s. It returns the number of bytes
// consumed, or 0 if there is no valid reference.
func braced(s string) (reference, int) {
	if !strings.HasPrefix(s, "${") {
		return reference{}, 0
	}
	name := leadingName(s[2:])
	rest := s[2+len(name):]
	if name == "" || rest == "" {
		return reference{}, 0
	}
	if rest[0] == '}' {
		return reference{name: name}, 3 + len(name)
	}
	for _, operator := range []string{":-", ":?", ":+", "-", "?", "+"} {
		word, ok := strings.CutPrefix(rest, operator)
		if !ok {
			continue
		}
		for i, depth := 0, 0; i < len(word); i++ {
			switch {
			case strings.HasPrefix(word[i:], "${"):
				depth++
			case word[i] == '}' && depth > 0:
				depth--
			case word[i] == '}':
				return reference{name, operator, word[:i]}, 2 + len(name) + len(operator) + i + 1
			}
		}
	}
	return reference{}, 0
}

// collectDefaults records the variable defaults in s. It must be run on the whole file before any value is converted.
func (c *compose) collectDefaults(s string, line, depth int) {
	if depth > maxDepth {
		return
	}
	parts, _ := scan(s)
	for _, p := range parts {
		ref, ok := p.(reference)
		if !ok {
			continue
		}
		v := c.variable(ref.name, line)
		switch ref.operator {
		case ":-", "-":
			if word, _ := scan(ref.word); len(word) > 1 || len(word) == 1 && !isText(word[0]) {
				v.derived = true
			} else if d := unescaped(word); !slices.Contains(v.defaults, d) {
				v.defaults = append(v.defaults, d)
			}
		case ":+", "+":
			v.derived = true
		case ":?", "?":
			v.message = ref.word
		}
		c.collectDefaults(ref.word, line, depth+1)
	}
}

func isText(p any) bool { _, ok := p.(string); return ok }

func unescaped(word []any) string {
	if len(word) == 0 {
		return ""
	}
	return word[0].(string)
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
	parts, ok := scan(s)
	if !ok && depth == 0 {
		c.warn(line, strconv.Quote(short(s)), "a $ that is not part of a variable reference is treated as a literal",
			"write $$ instead")
	}
	out := text{}
	for _, p := range parts {
		switch p := p.(type) {
		case string:
			out = append(out, part{literal: p})
		case reference:
			out = append(out, part{expression: c.expression(p, line, secret, depth)})
		}
	}
	if len(out) == 0 {
		out = literal("")
	}
	return out
}

// expression converts a variable reference to an HCL expression.
func (c *compose) expression(ref reference, line int, secret bool, depth int) string {
	v := c.variable(ref.name, line)
	v.used, v.public = true, v.public || !secret
	name := "var." + identifier(ref.name)
	if depth > 8 { // Limit the depth, because task files don't allow deeply nested expressions.
		return name
	}
	empty := name + ` == ""`
	switch ref.operator {
	case ":-", "-":
		if ref.word == "" {
			return name
		}
		if _, simple := v.defaultValue(); !simple || v.derived || len(v.defaults) > 1 {
			return empty + " ? " + c.expand(ref.word, line, secret, depth+1).String() + " : " + name
		}
	case ":+", "+":
		return empty + ` ? "" : ` + c.expand(ref.word, line, secret, depth+1).String()
	}
	return name
}

func identifier(name string) string {
	if !hclsyntax.ValidIdentifier(name) {
		return "v" + name
	}
	return name
}

// resolved substitutes the default for each variable in s. It is used for fields that must be constant, and returns
// false if a variable has no default.
func (c *compose) resolved(s string, depth int) (string, bool) {
	if depth > 8 {
		return "", false
	}
	parts, _ := scan(s)
	var b strings.Builder
	for _, p := range parts {
		ref, isRef := p.(reference)
		if !isRef {
			b.WriteString(p.(string))
			continue
		}
		switch ref.operator {
		case ":-", "-":
			word, ok := c.resolved(ref.word, depth+1)
			if !ok {
				return "", false
			}
			b.WriteString(word)
		case ":+", "+":
		default:
			d, ok := c.variable(ref.name, 1).defaultValue()
			if !ok {
				return "", false
			}
			b.WriteString(d)
		}
	}
	return b.String(), true
}

// constant returns the scalar t with each variable replaced by its default. It records a finding if t contains any
// variables.
func (c *compose) constant(t *tree, what string) (string, bool) {
	if !t.isScalar() {
		c.drop(t.line, what, "must be a single value", "")
		return "", false
	}
	s, ok := c.resolved(t.text, 0)
	parts, _ := scan(t.text)
	refers := slices.ContainsFunc(parts, func(p any) bool { return !isText(p) })
	switch {
	case !ok:
		c.drop(t.line, what, "variables are not supported here, and "+short(t.text)+" has no default",
			"use a literal value")
	case refers:
		c.warn(t.line, what, "variables are not supported here, so the default "+short(s)+" is used",
			"change it in the task file")
	}
	return s, ok
}

// number converts an integer field, which may be a literal or a variable reference.
func (c *compose) number(t *tree, what string) (string, bool) {
	if t.isScalar() {
		if parts, _ := scan(t.text); len(parts) == 1 {
			if ref, ok := parts[0].(reference); ok {
				v := c.variable(ref.name, t.line)
				d, given := v.defaultValue()
				_, err := strconv.Atoi(d)
				if !v.derived && len(v.defaults) <= 1 && (!given || err == nil) {
					v.number = true
					v.used = true
					v.public = true
					return "var." + identifier(ref.name), true
				}
			}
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
