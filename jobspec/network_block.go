package jobspec

import "cube/api"

// readTaskNetworks reads a task's further names, and the networks that it joins.
func readTaskNetworks(b *body, t *api.Task) {
	b.stringList("aliases", &t.Aliases, 0)
	b.each("network", 1, func(r *body) {
		n := api.JobNetwork{Name: r.block.Labels[0]}
		r.stringList("aliases", &n.Aliases, 0)
		r.stringList("addresses", &n.Addresses, 0)
		t.Networks = append(t.Networks, n)
	})
}

// readJobNetworks reads the settings of a job's networks into its tasks, so that a change replaces their instances.
func (p *parser) readJobNetworks(b *body, j *api.Job) {
	settings := map[string]api.JobNetwork{}
	b.each("network", 1, func(r *body) {
		n := api.JobNetwork{Name: r.block.Labels[0]}
		r.boolean("internal", &n.Internal)
		r.stringList("subnets", &n.Subnets, 0)
		r.stringList("gateways", &n.Gateways, 0)
		r.boolean("ipv6", &n.IPv6)
		r.text("external", &n.External)
		if !j.Together {
			p.addf(r.block.TypeRange, "networks need together = true in the job")
		} else if err := n.ValidateSettings(); err != nil && !r.hasErrors() {
			r.reportError(err, 0)
		}
		settings[n.Name] = n
	})
	for _, t := range j.Tasks {
		j.JoinDefaultNetwork(t)
		for i, own := range t.Networks {
			if n, ok := settings[own.Name]; ok {
				n.Aliases = own.Aliases
				n.Addresses = own.Addresses
				t.Networks[i] = n
			}
		}
	}
}
