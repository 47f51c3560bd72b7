package api

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	maxConditions = 64  // number of constraints, affinities or spreads in a task
	maxPattern    = 512 // maximum length of a regular expression or any other value, in bytes
)

// validatePlacement checks constraints, affinities and spreads.
func (t *Task) validatePlacement() error {
	if n := max(len(t.Constraints), len(t.Affinities), len(t.Spreads)); n > maxConditions {
		return tooMany("", "constraints, affinities or spreads", maxConditions, n)
	}
	for i, c := range t.Constraints {
		if err := c.Validate(); err != nil {
			return inBlock(fmt.Sprintf("constraint %d", i+1), err)
		}
		if o := slices.IndexFunc(t.Constraints[:i], c.Excludes); o >= 0 {
			return inBlock(fmt.Sprintf("constraint %d", i+1),
				errorAt("value", "conflicting constraints: %s cannot be both %.80q and %.80q. To allow multiple values, use the regexp operator",
					c.Attribute, c.Value, t.Constraints[o].Value))
		}
	}
	for i, a := range t.Affinities {
		if err := a.validate(); err != nil {
			return inBlock(fmt.Sprintf("affinity %d", i+1), err)
		}
	}
	for i, s := range t.Spreads {
		if err := s.validate(); err != nil {
			return inBlock(fmt.Sprintf("spread %d", i+1), err)
		}
	}
	return nil
}

// Excludes reports whether the constraints contradict each other by requiring different values for the same attribute.
func (c Constraint) Excludes(o Constraint) bool {
	return c.Operator == OpEqual && o.Operator == OpEqual && c.Attribute == o.Attribute && c.Value != o.Value
}

func (a Affinity) validate() error {
	switch {
	case a.Operator == OpDistinctHosts:
		return errorAt("operator", "distinct_hosts is only allowed in constraints: use spread instead")
	case a.Weight == 0 || !inRange(a.Weight, -maxPercentage, maxPercentage):
		return errorAt("weight", "weight must be nonzero and between -100 and 100, got %d", a.Weight)
	}
	return Constraint{a.Attribute, a.Operator, a.Value}.Validate()
}

// Validate checks a canonicalized constraint. Version strings are validated by package jobspec instead.
func (c Constraint) Validate() error { return c.validate(CheckAttribute) }

// validate checks a constraint, using the given function to validate the attribute name.
func (c Constraint) validate(check func(name string) error) error {
	if !slices.Contains(Operators(), c.Operator) {
		return notOneOf("operator", c.Operator, Operators()...)
	}
	if c.Operator == OpDistinctHosts {
		if c.Attribute != "" {
			return errorAt("attribute", "attribute is not allowed with distinct_hosts")
		}
		return nil
	}
	if err := check(c.Attribute); err != nil {
		return errorAt("attribute", "%w", err)
	}
	valueOptional := c.Operator == OpIsSet || c.Operator == OpEqual || c.Operator == OpNotEqual
	switch {
	case slices.ContainsFunc(RuntimeRoots(), func(root string) bool { return strings.Contains(c.Value, "${"+root) }):
		return errorAt("value",
			"value must not contain node attributes, got %.80q: constraints are checked before a node is chosen",
			c.Value)
	case len(c.Value) > maxPattern:
		return errorAt("value", "value must be at most %d bytes, got %d", maxPattern, len(c.Value))
	case c.Value == "" && !valueOptional:
		return errorAt("value", "value is required for operator %s", c.Operator)
	case c.Operator == OpRegexp:
		if PatternSize(c.Value) > MaxPatternSize {
			return errorAt("value",
				"regular expression %.80q is too large: repetitions such as {100} multiply its size", c.Value)
		}
		if _, err := regexp.Compile(c.Value); err != nil {
			return errorAt("value", "invalid regular expression %q: %s", c.Value,
				strings.TrimPrefix(err.Error(), "error parsing regexp: "))
		}
	}
	return nil
}

func (s Spread) validate() error {
	if err := CheckAttribute(s.Attribute); err != nil {
		return errorAt("attribute", "%w", err)
	}
	if s.Weight < 1 || s.Weight > maxPercentage {
		return outOfRange("weight", 1, maxPercentage, s.Weight)
	}
	if len(s.Targets) > maxConditions {
		return tooMany("", "targets", maxConditions, len(s.Targets))
	}
	sum := 0
	for i, t := range s.Targets {
		if t.Percent < 0 || t.Percent > maxPercentage {
			return inBlock(fmt.Sprintf("target %q", t.Value), outOfRange("percent", 0, maxPercentage, t.Percent))
		}
		if slices.ContainsFunc(s.Targets[:i], func(o SpreadTarget) bool { return o.Value == t.Value }) {
			return errorAt(fmt.Sprintf("target %q", t.Value), "target %.80q is defined twice", t.Value)
		}
		sum += t.Percent
	}
	if sum > maxPercentage {
		return errorAt("", "target percentages must not add up to more than 100, got %d", sum)
	}
	return nil
}

// MaxPatternSize is the maximum total size of a job's regular expressions, in instructions. This limits the time and
// memory needed to compile them, which happens every time the job is evaluated.
const MaxPatternSize = 20_000

// PatternSize estimates the number of instructions in a regular expression with its repetitions expanded. It stops
// counting once MaxPatternSize is exceeded. It doesn't report invalid expressions.
func PatternSize(pattern string) int {
	const classSize = 500 // A Unicode class counts as large, because it is slow to parse.
	size := classSize * UnicodeClasses(pattern)
	if size > MaxPatternSize {
		return size
	}
	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return size
	}
	return size + expandedSize(re)
}

// UnicodeClasses returns an upper bound for the number of classes such as \pL and ranges of non-ASCII characters in a
// regular expression, without parsing it. If the expression ignores case, each one takes milliseconds to parse.
func UnicodeClasses(pattern string) int {
	classes := strings.Count(strings.ToLower(pattern), `\p`)
	if strings.Contains(pattern, `\x{`) || utf8.RuneCountInString(pattern) < len(pattern) {
		classes += strings.Count(pattern, "-")
	}
	return classes
}

func expandedSize(re *syntax.Regexp) int {
	n := 1 + len(re.Rune)
	for _, sub := range re.Sub {
		n += expandedSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	return min(n, MaxPatternSize+1)
}

// patternSize returns the total size of a task's regular expressions.
func (t *Task) patternSize() int {
	n := 0
	add := func(constraints []Constraint) {
		for _, c := range constraints {
			if c.Operator == OpRegexp {
				n += PatternSize(c.Value)
			}
		}
	}
	add(t.Constraints)
	for _, d := range t.Devices {
		add(d.Constraints)
	}
	for _, a := range t.Affinities {
		if a.Operator == OpRegexp {
			n += PatternSize(a.Value)
		}
	}
	return n
}
