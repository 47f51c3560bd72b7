package jobspec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/go-version"

	"cube/api"
)

// readPlacement reads constraints, affinities and spreads.
func (p *parser) readPlacement(b *body, t *api.Task) {
	b.each("constraint", 0, func(r *body) {
		var c api.Constraint
		distinct := false
		r.boolean("distinct_hosts", &distinct)
		readCondition(r, &c.Attribute, &c.Operator, &c.Value)
		if distinct {
			if len(r.block.Body.Attributes) > 1 {
				p.addf(r.block.DefRange(), "distinct_hosts must be the only key in its constraint block")
			}
			c = api.Constraint{Operator: api.OpDistinctHosts}
		} else if r.attr("distinct_hosts") != nil {
			return // distinct_hosts = false is a no-op
		}
		constraints := []api.Constraint{c}
		if i := slices.IndexFunc(t.Constraints, c.Excludes); i >= 0 {
			constraints = []api.Constraint{t.Constraints[i], c}
		}
		if p.validCondition(r, func(t *api.Task) { t.Constraints = constraints }) {
			t.Constraints = append(t.Constraints, c)
		}
	})
	b.each("affinity", 0, func(r *body) {
		a := api.Affinity{Weight: api.DefaultWeight}
		readCondition(r, &a.Attribute, &a.Operator, &a.Value)
		p.readWeight(r, &a.Weight, -100)
		if p.validCondition(r, func(t *api.Task) { t.Affinities = []api.Affinity{a} }) {
			t.Affinities = append(t.Affinities, a)
		}
	})
	b.each("spread", 0, func(r *body) {
		s := api.Spread{Weight: api.DefaultWeight}
		readAttribute(r, &s.Attribute)
		p.readWeight(r, &s.Weight, 1)
		r.each("target", 1, func(target *body) {
			st := api.SpreadTarget{Value: target.block.Labels[0]}
			if target.attr("percent") == nil {
				p.addf(target.block.DefRange(), "percent is required")
			}
			target.integer("percent", &st.Percent, 0, 100)
			s.Targets = append(s.Targets, st)
		})
		if p.validCondition(r, func(t *api.Task) { t.Spreads = []api.Spread{s} }) {
			t.Spreads = append(t.Spreads, s)
		}
	})
}

// readWeight reads a weight. It rejects 0, which package api treats as the default.
func (p *parser) readWeight(r *body, to *int, minValue int) {
	if r.integer("weight", to, minValue, 100) && *to == 0 {
		p.addf(r.attr("weight").Expr.Range(), "weight must not be 0; remove the block instead")
	}
}

// readCondition reads a condition on a node attribute.
func readCondition(r *body, attribute, operator, value *string) {
	readAttribute(r, attribute)
	readOperand(r, operator, value)
}

// readOperand reads a condition's operator and value.
func readOperand(r *body, operator, value *string) {
	*operator = api.OpEqual
	r.text("operator", operator)
	if v, rng, ok := r.value("value", wantString); ok {
		s, err := toString(v)
		if err != nil {
			r.p.addf(rng, "value %s", err)
			return
		}
		*value = s
		if err := r.p.checkOperand(*operator, s); err != nil {
			r.p.addf(rng, "%s", err)
		}
	}
}

// readAttribute reads the name of a node attribute, written as "node.name" or "${node.name}".
func readAttribute(r *body, to *string) {
	if !r.textWith("attribute", to, runtimeNames) {
		return
	}
	if inner, ok := strings.CutPrefix(*to, "${"); ok && strings.HasSuffix(inner, "}") {
		*to = strings.TrimSuffix(inner, "}")
	}
	if err := api.CheckAttribute(*to); err != nil {
		r.p.addf(r.attr("attribute").Expr.Range(), "%s", err)
	}
}

// checkOperand validates a condition's value using the same library as the scheduler.
func (p *parser) checkOperand(operator, value string) error {
	switch operator {
	case api.OpRegexp:
		if p.patterns <= api.MaxPatternSize { // Measuring takes time, so stop at the limit.
			p.patterns += api.PatternSize(value)
		}
		if p.patterns > api.MaxPatternSize {
			return fmt.Errorf(
				"the regular expressions in this file are too large: repetitions such as {100} multiply their size")
		}
	case api.OpVersion:
		if _, err := version.NewConstraint(value); err != nil {
			return fmt.Errorf(`invalid version constraint %.80q: use a constraint such as ">= 1.2, < 2"`, value)
		}
	case api.OpSemver:
		return checkSemver(value)
	}
	return nil
}

func checkSemver(value string) error {
	count := 0
	for part := range strings.SplitSeq(value, ",") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		count++
		number := strings.TrimLeft(part, "=!<>~^")
		switch operator := part[:len(part)-len(number)]; operator {
		case "", api.OpEqual, api.OpNotEqual, api.OpLess, api.OpLessEqual, api.OpGreater, api.OpGreaterEqual:
		default:
			return fmt.Errorf(`operator %s is not supported by semver: use a constraint such as ">= 1.2.0, < 2.0.0"`,
				operator)
		}
		if _, err := version.NewSemver(strings.TrimSpace(number)); err != nil {
			return fmt.Errorf(`invalid semantic version %.80q: use a constraint such as ">= 1.2.0, < 2.0.0"`, part)
		}
	}
	if count == 0 {
		return fmt.Errorf(`value must contain a version: use a constraint such as ">= 1.2.0, < 2.0.0"`)
	}
	return nil
}

// validCondition validates a single constraint, affinity or spread.
func (p *parser) validCondition(r *body, apply func(*api.Task)) bool {
	return p.validConditionAt(r, "node.name", 2, apply)
}

// validConditionAt validates a condition by adding it to an otherwise valid stub task, so any error must come from the
// condition itself. See reportError for the meaning of the outer argument.
func (p *parser) validConditionAt(r *body, example string, outer int, apply func(*api.Task)) bool {
	r.finish()
	if r.hasErrors() {
		return false
	}
	if given := r.block.Body.Attributes; given["attribute"] == nil && given["distinct_hosts"] == nil {
		p.addf(r.block.DefRange(), "attribute is required, for example %q", example)
		return false
	}
	t := api.DefaultTask("x")
	t.Image = "x"
	apply(t)
	err := checkTask(t, api.JobService)
	if err == nil {
		return true
	}
	r.reportError(err, outer)
	return false
}
