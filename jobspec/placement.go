package jobspec

import (
	"slices"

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
				p.addf(r.block.DefRange(), "distinct_hosts must be the only key in its constraint")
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
