// Package shell reads the parts of shell syntax that Docker Compose uses: references to variables, command lines and
// env files. Its tests compare it with Compose's own code.
//
// Its input may be secret, so errors never quote it.
package shell

import (
	"errors"
	"strings"
)

// Part is either literal text or a reference such as $NAME or ${NAME:-word}.
type Part struct {
	Literal  string
	Name     string // empty for a literal
	Operator string // "", ":-", "-", ":?", "?", ":+" or "+"
	Word     string // text after the operator; can contain references
}

// Scan splits s into literals and references. "$$" stands for "$". If a "${" starts no valid reference, the rest of s
// is a literal and ok is false.
func Scan(s string) (parts []Part, ok bool) {
	var literal strings.Builder
	flush := func() {
		if literal.Len() > 0 {
			parts = append(parts, Part{Literal: literal.String()})
			literal.Reset()
		}
	}
	ok = true
	for ok {
		before, after, found := strings.Cut(s, "$")
		if !found {
			break
		}
		literal.WriteString(before)
		name := LeadingName(after)
		switch {
		case name != "":
			flush()
			parts = append(parts, Part{Name: name})
			s = after[len(name):]
		case strings.HasPrefix(after, "{"):
			var ref Part
			ref, s, ok = braced(after[1:])
			if !ok {
				s = "$" + after
				break
			}
			flush()
			parts = append(parts, ref)
		default:
			literal.WriteByte('$')
			s = strings.TrimPrefix(after, "$")
		}
	}
	literal.WriteString(s)
	flush()
	return parts, ok
}

// LeadingName returns the variable name that s starts with, or "" if there is none.
func LeadingName(s string) string {
	for i, r := range s {
		letter := r == '_' || (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
		laterDigit := i > 0 && r >= '0' && r <= '9'
		if !letter && !laterDigit {
			return s[:i]
		}
	}
	return s
}

// braced parses the text that follows "${", and returns what follows the reference.
func braced(s string) (ref Part, rest string, ok bool) {
	ref.Name = LeadingName(s)
	if ref.Name == "" {
		return ref, "", false
	}
	s = s[len(ref.Name):]
	if rest, ok := strings.CutPrefix(s, "}"); ok {
		return ref, rest, true
	}
	for _, operator := range []string{":-", ":?", ":+", "-", "?", "+"} {
		if word, ok := strings.CutPrefix(s, operator); ok {
			end := closingBrace(word)
			if end < 0 {
				break
			}
			ref.Operator, ref.Word = operator, word[:end]
			return ref, word[end+1:], true
		}
	}
	return ref, "", false
}

// closingBrace returns the index of the brace that ends a reference, or -1. Braces nest, so a default can be JSON. If
// they don't match up, Compose takes the last one.
func closingBrace(word string) int {
	depth := 0
	for i := range len(word) {
		switch word[i] {
		case '{':
			depth++
		case '}':
			depth--
			if depth < 0 {
				return i
			}
		}
	}
	return strings.LastIndexByte(word, '}')
}

// Lookup returns the value of a variable, and whether it is set.
type Lookup func(name string) (value string, set bool)

const (
	maxDepth = 8 // of references within references
	// maxText limits the result of a substitution. Otherwise, a few lines such as B=$A$A would fill the memory.
	maxText = 1 << 20
)

var (
	errReference = errors.New(`"${" does not start a valid reference`)
	errUnset     = errors.New(`"$" refers to a variable that is not set`)
	errTooLarge  = errors.New("the text is too large after replacing its variables")
)

// Substitute replaces the references in s. Where Compose would warn that a variable is not set and use "", it fails.
func Substitute(s string, lookup Lookup) (string, error) {
	return substitution{lookup: lookup}.expand(s, 0)
}

// Unset returns the variables that Compose would warn about when it replaces the references in s.
func Unset(s string, lookup Lookup) (names []string) {
	note := func(name string) { names = append(names, name) }
	_, _ = substitution{lookup, note}.expand(s, 0) // An invalid text has none.
	return names
}

type substitution struct {
	lookup  Lookup
	onUnset func(name string) // if it isn't nil, a variable that is not set counts as empty
}

func (v substitution) expand(s string, depth int) (string, error) {
	parts, ok := Scan(s)
	if !ok || depth > maxDepth {
		return "", errReference
	}
	var out strings.Builder
	for _, p := range parts {
		text, err := v.value(p, depth)
		if err != nil {
			return "", err
		}
		out.WriteString(text)
		if out.Len() > maxText {
			return "", errTooLarge
		}
	}
	return out.String(), nil
}

func (v substitution) value(p Part, depth int) (string, error) {
	if p.Name == "" {
		return p.Literal, nil
	}
	value, set := v.lookup(p.Name)
	operator, needsText := strings.CutPrefix(p.Operator, ":")
	if needsText && value == "" {
		set = false
	}
	switch {
	case operator == "+" && set, operator == "-" && !set:
		return v.expand(p.Word, depth+1)
	case operator == "+":
		return "", nil
	case !set && operator == "" && v.onUnset != nil:
		v.onUnset(p.Name)
	case !set:
		return "", errUnset
	}
	return value, nil
}
