package jobspec

import "cube/api"

func readEphemeralDisk(b *body, t *api.Task) {
	b.singleBlock("ephemeral_disk", func(r *body) {
		t.EphemeralDisk = &api.EphemeralDisk{}
		r.text("destination", &t.EphemeralDisk.Destination)
		r.boolean("sticky", &t.EphemeralDisk.Sticky)
		r.text("move", &t.EphemeralDisk.Move)
	})
}

func (p *parser) readVolumes(b *body, t *api.Task) {
	b.each("volume", 1, func(r *body) {
		v := api.VolumeRequest{Name: r.block.Labels[0]}
		r.text("source", &v.Source)
		r.text("destination", &v.Destination)
		r.text("access", &v.Access)
		readOnly := false
		if r.boolean("read_only", &readOnly); readOnly {
			if v.Access != "" && v.Access != api.AccessMultiReader {
				p.addf(r.attr("read_only").Expr.Range(), "read_only = true requires access = %q, got %q",
					api.AccessMultiReader, v.Access)
			}
			v.Access = api.AccessMultiReader
		}
		t.Volumes = append(t.Volumes, v)
	})
}
