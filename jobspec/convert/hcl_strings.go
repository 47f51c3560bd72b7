package convert

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// text is a task file string that may contain interpolated expressions.
type text []part

// part is a literal or an expression.
type part struct {
	literal     string
	expression  string // expression without the surrounding ${}
	needsQuotes bool   // needsQuotes preserves the "${...}" wrapper even if the expression makes up the whole string.
}

func literal(s string) text { return text{{literal: s}} }

// String returns the text as an HCL expression.
func (t text) String() string {
	if len(t) == 1 && t[0].expression != "" && !t[0].needsQuotes {
		return t[0].expression
	}
	var b strings.Builder
	b.WriteByte('"')
	for i, p := range t {
		if p.expression != "" {
			b.WriteString("${" + p.expression + "}")
			continue
		}
		s := p.literal
		dollars := 0
		if i+1 < len(t) {
			// Escape trailing dollar signs. Otherwise, they would combine with the next "${" to form HCL's "$${" escape
			// sequence.
			dollars = len(s) - len(strings.TrimRight(s, "$"))
			s = s[:len(s)-dollars]
		}
		b.WriteString(escape(s) + strings.Repeat(`\u0024`, dollars))
	}
	b.WriteByte('"')
	return b.String()
}

// quote returns s as an HCL string literal.
func quote(s string) string { return `"` + escape(s) + `"` }

// isControlOrSeparator reports whether r is a control character, or Unicode's line or paragraph separator.
func isControlOrSeparator(r rune) bool { return unicode.IsControl(r) || r == 0x2028 || r == 0x2029 }

func escape(s string) string {
	var b strings.Builder
	for i, r := range s {
		templateSign := r == '$' || r == '%'
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		case r == '\t':
			b.WriteString(`\t`)
		case templateSign && strings.HasPrefix(s[i+1:], "{"):
			b.WriteRune(r)
			b.WriteRune(r)
		case templateSign && strings.HasPrefix(s[i+1:], string(r)):
			// Use a Unicode escape so that HCL doesn't mistake "$$" or "%%" for the start of its own escape sequence.
			fmt.Fprintf(&b, `\u%04x`, r)
		case isControlOrSeparator(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// list formats expressions as an HCL list.
func list(items []string) string { return "[" + strings.Join(items, ", ") + "]" }

// pair is a map entry.
type pair struct {
	key   string
	value string // HCL expression
	line  int
}

// pairs writes entries as a block if all keys are valid identifiers, and as a map attribute otherwise.
func (n *node) pairs(key string, entries []pair, line int) {
	if len(entries) == 0 {
		return
	}
	needsQuotes := func(p pair) bool { return !hclsyntax.ValidIdentifier(p.key) }
	if !slices.ContainsFunc(entries, needsQuotes) {
		b := n.ensure(key, line)
		b.keepOrder = true
		for _, p := range entries {
			b.attr(p.key, p.value, p.line)
		}
		return
	}
	var b strings.Builder
	b.WriteString("{\n")
	for _, p := range entries {
		b.WriteString(quote(p.key) + " = " + p.value + "\n")
	}
	n.attr(key, b.String()+"}", line)
}
