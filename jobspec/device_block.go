package jobspec

import (
	"fmt"
	"math"
	"math/big"

	"github.com/zclconf/go-cty/cty"

	"cube/api"
)

// readDevices reads the per-instance device requests from the resources block b.
func (p *parser) readDevices(b *body, t *api.Task) {
	b.each("device", 1, func(r *body) {
		d := api.DeviceRequest{Type: r.block.Labels[0], Count: 1, Share: api.WholeDevice}
		r.integer("count", &d.Count, 1, api.MaxDevices)
		if v, rng, ok := r.value("share", 0); ok {
			n, err := parseShare(v)
			if err != nil {
				p.addf(rng, "share %s", err)
			}
			d.Share = n
		}
		r.each("constraint", 0, func(c *body) {
			var on api.Constraint
			readOperand(c, &on.Operator, &on.Value)
			if c.text("attribute", &on.Attribute) {
				if err := api.CheckDeviceAttribute(on.Attribute); err != nil {
					p.addf(c.attr("attribute").Expr.Range(), "%s", err)
				}
			}
			addToTask := func(t *api.Task) {
				t.Devices = []api.DeviceRequest{{Type: "x", Constraints: []api.Constraint{on}}}
			}
			if p.validConditionAt(c, "device.model", 4, addToTask) {
				d.Constraints = append(d.Constraints, on)
			}
		})
		t.Devices = append(t.Devices, d)
	})
}

// parseShare converts a fractional device share to thousandths. Shares are stored as integers, so values with greater
// precision are rejected.
func parseShare(v cty.Value) (int, error) {
	if v.Type() != cty.Number {
		return 0, fmt.Errorf("must be a fraction of one device, such as 0.5, got %s", typeName(v.Type()))
	}
	got := v.AsBigFloat().Text('g', 6)
	share, _ := new(big.Float).Mul(v.AsBigFloat(), big.NewFloat(api.WholeDevice)).Float64()
	n := math.Round(share)
	switch {
	case share > api.WholeDevice:
		return 0, fmt.Errorf("must be at most 1, got %s; use count to request multiple devices", got)
	case share <= 0:
		return 0, fmt.Errorf("must be between 0.001 and 1, got %s", got)
	case n < 1 || math.Abs(share-n) > 1e-9: // tolerate floating-point rounding errors
		return 0, fmt.Errorf("must have at most three decimal places, such as 0.125, got %s", got)
	}
	return int(n), nil
}
