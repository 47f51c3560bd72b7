package jobspec

import "cube/api"

// readDisconnect reads the disconnect block. It rejects settings that would have no effect, even if they are set to
// their default values.
func (p *parser) readDisconnect(r *body, t *api.Task, kind api.JobType) {
	d := &t.Disconnect
	r.positiveDuration("lost_after", &d.LostAfter, "replace instances as soon as their node goes down")
	r.boolean("replace", &d.Replace)
	r.text("reconcile", &d.Reconcile)
	r.positiveDuration("stop_on_client_after", &d.StopOnClientAfter, "keep instances running")
	for _, key := range []string{"replace", "reconcile"} {
		a := r.attr(key)
		if a == nil || r.hasErrors() {
			continue
		}
		switch {
		case kind.EveryNode():
			p.addf(a.NameRange, "%s is not allowed in a %s job: its instances never move to other nodes", key, kind)
		case d.LostAfter == 0:
			p.addf(a.NameRange,
				"%s requires lost_after: without it, instances are replaced as soon as their node goes down", key)
		}
	}
	empty := d.LostAfter == 0 && d.StopOnClientAfter == 0
	if empty && !r.hasErrors() {
		p.addf(r.block.DefRange(), "the disconnect block is empty: set lost_after, stop_on_client_after or both")
	}
}
