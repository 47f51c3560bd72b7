package jobspec

import (
	"slices"

	"cube/api"
)

const maxPort = 65535

func (p *parser) readPorts(b *body, t *api.Task) {
	b.each("port", 1, func(r *body) {
		port := api.Port{Label: r.block.Labels[0]}
		r.integer("to", &port.To, 1, maxPort)
		r.integer("static", &port.Static, 1, maxPort)
		if r.attr("public") != nil {
			port.Public = new(bool)
			r.boolean("public", port.Public)
		}
		r.text("address", &port.Address)
		r.integer("count", &port.Count, 1, api.MaxPortCount)
		r.integer("at", &port.At, 1, maxPort)
		r.text("protocol", &port.Protocol)
		r.text("on_unhealthy", &port.OnUnhealthy)
		if r.attr("allow") != nil {
			var entries []string
			r.stringList("allow", &entries, 0)
			port.Allow = append(api.AllowList{}, entries...)
		}
		check := true
		r.boolean("check", &check)
		port.NoCheck = !check
		// Compare only the first ports, so that a huge file stays fast. Validation refuses a task with more.
		earlier := t.Ports[:min(len(t.Ports), api.MaxNameLength)]
		if i := slices.IndexFunc(earlier, port.Collides); i >= 0 {
			p.addf(r.attr("static").Expr.Range(), "static port %d is already used by port %q",
				max(port.Static, t.Ports[i].Static), t.Ports[i].Label)
		}
		t.Ports = append(t.Ports, port)
	})
}
