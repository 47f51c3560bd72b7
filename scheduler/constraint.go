package scheduler

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/go-version"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
)

// requireConstraint adds a filter for c. If c is invalid, all nodes are filtered out and the error is reported in the
// explanation.
func (r *request) requireConstraint(c api.Constraint) {
	wanted := strings.TrimSuffix(c.Operator+" "+c.Value, " ")
	f := filter{
		Filter: api.Filter{Kind: api.FilterConstraint, Name: brief.Text(c.Attribute+" "+wanted, maxFilterName)},
		wanted: value(wanted),
	}
	set, invalid := r.view.setWhere(c.Attribute, c.Operator, c.Value)
	seen := func(n *api.Node) api.Reason {
		if invalid != nil {
			return reason.BadConstraint.New(invalid)
		}
		if v, ok := n.Attribute(c.Attribute); ok {
			return value(v)
		}
		return reason.NotSet.New()
	}
	r.allowed.intersect(r.addFixedSet(conditionKey(c.Attribute, c.Operator, c.Value), f, set, seen))
}

// Allows returns a test for the nodes that a task's datacenters, driver and constraints permit.
func Allows(j *api.Job, t *api.Task) func(*api.Node) bool {
	var tests []func(*api.Node) bool
	for _, c := range t.Constraints {
		// newMatcher rejects distinct_hosts. That constraint is skipped, because it doesn't depend on the node alone.
		if match, err := newMatcher(c.Operator, c.Value); err == nil {
			tests = append(tests, attributeTest(c.Attribute, match))
		}
	}
	need := api.DriverNeedOf(j.Namespace(), t)
	tests = append(tests, func(n *api.Node) bool { return !n.Drivers[t.Driver].Healthy || need.Lacks(n) == "" })
	return func(n *api.Node) bool {
		if len(j.Datacenters) > 0 && !slices.Contains(j.Datacenters, n.Datacenter) {
			return false
		}
		if !n.Drivers[t.Driver].Detected || !n.Access.AllowsDriver(j.Namespace(), t.Driver) {
			return false
		}
		for _, passes := range tests {
			if !passes(n) {
				return false
			}
		}
		return true
	}
}

func attributeTest(attribute string, match matcher) func(*api.Node) bool {
	return func(n *api.Node) bool { return match(n.Attribute(attribute)) }
}

// conditionKey returns a key that uniquely identifies an attribute condition.
func conditionKey(attribute, operator, operand string) string {
	key := make([]byte, 0, len(attribute)+len(operator)+len(operand)+8)
	key = strconv.AppendQuote(key, attribute)
	key = append(key, ' ')
	key = append(key, operator...)
	key = append(key, ' ')
	return string(strconv.AppendQuote(key, operand))
}

// matcher reports whether an attribute's value meets a condition. The second argument is false if the node does not
// have the attribute, in which case only the != operator matches.
type matcher func(value string, set bool) bool

// newMatcher compiles a condition on a single attribute. Constraints are validated at job registration, but compilation
// can still fail if the job was registered by an older Cube version with different rules.
func newMatcher(operator, operand string) (matcher, error) {
	switch operator {
	case api.OpEqual:
		return func(value string, set bool) bool { return set && value == operand }, nil
	case api.OpNotEqual:
		return func(value string, set bool) bool { return !set || value != operand }, nil
	case api.OpIsSet:
		return func(_ string, set bool) bool { return set }, nil
	case api.OpLess, api.OpLessEqual, api.OpGreater, api.OpGreaterEqual:
		return func(value string, set bool) bool {
			return set && satisfies(operator, compareValues(value, operand))
		}, nil
	case api.OpSetContains:
		wanted := splitList(operand)
		return func(value string, set bool) bool { return set && containsAll(splitList(value), wanted) }, nil
	case api.OpRegexp:
		re, err := regexp.Compile(operand)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", operand, err)
		}
		return memoize(re.MatchString), nil
	case api.OpVersion:
		wanted, err := looseVersion(operand)
		if err != nil {
			return nil, err
		}
		return memoize(wanted), nil
	case api.OpSemver:
		wanted, err := semverRange(operand)
		if err != nil {
			return nil, err
		}
		return memoize(wanted), nil
	}
	return nil, fmt.Errorf("unknown operator %q", operator)
}

// memoize returns a matcher that caches the results of an expensive test. Many nodes share the same value, so each
// value is tested only once.
func memoize(test func(value string) bool) matcher {
	known := map[string]bool{}
	return func(value string, set bool) bool {
		if !set {
			return false
		}
		met, ok := known[value]
		if !ok {
			met = test(value)
			known[value] = met
		}
		return met
	}
}

// compareValues compares a and b numerically if both are numbers, and lexically otherwise.
func compareValues(a, b string) int {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	if errX == nil && errY == nil {
		return cmp.Compare(x, y)
	}
	return strings.Compare(a, b)
}

// satisfies reports whether the result of a comparison satisfies the operator.
func satisfies(operator string, outcome int) bool {
	switch operator {
	case api.OpEqual:
		return outcome == 0
	case api.OpNotEqual:
		return outcome != 0
	case api.OpLess:
		return outcome < 0
	case api.OpLessEqual:
		return outcome <= 0
	case api.OpGreater:
		return outcome > 0
	case api.OpGreaterEqual:
		return outcome >= 0
	}
	return false
}

func splitList(s string) []string {
	var out []string
	for part := range strings.SplitSeq(s, ",") {
		part = strings.TrimSpace(part)
		if part != "" {
			out = append(out, part)
		}
	}
	return out
}

func containsAll(have, wanted []string) bool {
	for _, w := range wanted {
		if !slices.Contains(have, w) {
			return false
		}
	}
	return true
}

// looseVersion parses a list of version constraints such as ">= 5.10, < 7". Version suffixes, as in "6.1.0-28-amd64",
// are ignored unless one of the constraints has a suffix. On most machines, the suffix identifies a build rather than a
// pre-release.
func looseVersion(text string) (func(value string) bool, error) {
	wanted, err := version.NewConstraint(text)
	if err != nil {
		return nil, fmt.Errorf("%q: %w", text, err)
	}
	exact := slices.ContainsFunc(wanted, (*version.Constraint).Prerelease)
	return func(value string) bool {
		v, err := version.NewVersion(value)
		if err != nil {
			return false
		}
		if !exact {
			v = v.Core()
		}
		return wanted.Check(v)
	}, nil
}

// semverRange parses a list of version constraints such as ">= 1.2.0, < 2.0.0-rc.1". Unlike the version operator, it
// follows Semantic Versioning 2.0.0, section 11, so a pre-release sorts before the corresponding release.
func semverRange(text string) (func(value string) bool, error) {
	type bound struct {
		operator string
		version  *version.Version
	}
	operators := []string{api.OpEqual, api.OpNotEqual, api.OpLess, api.OpLessEqual, api.OpGreater, api.OpGreaterEqual}
	var bounds []bound
	for _, part := range splitList(text) {
		operand := strings.TrimLeft(part, "=!<>")
		operator := strings.TrimSuffix(part, operand)
		v, err := version.NewSemver(strings.TrimSpace(operand))
		if err != nil {
			return nil, fmt.Errorf("%q: %w", part, err)
		}
		b := bound{cmp.Or(operator, api.OpEqual), v}
		if !slices.Contains(operators, b.operator) {
			return nil, fmt.Errorf("%q: unknown operator %q", part, b.operator)
		}
		bounds = append(bounds, b)
	}
	if len(bounds) == 0 {
		return nil, fmt.Errorf("%q: a version is required", text)
	}
	return func(value string) bool {
		v, err := version.NewSemver(value)
		if err != nil {
			return false
		}
		for _, b := range bounds {
			if !satisfies(b.operator, v.Compare(b.version)) {
				return false
			}
		}
		return true
	}, nil
}
