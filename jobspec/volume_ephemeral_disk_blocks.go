package jobspec

import (
	"github.com/zclconf/go-cty/cty"

	"cube/api"
	"cube/api/brief"
)

func readEphemeralDisks(b *body, t *api.Task) {
	b.each("ephemeral_disk", 0, func(r *body) {
		var d api.EphemeralDisk
		r.text("destination", &d.Destination)
		t.EphemeralDisks = append(t.EphemeralDisks, d)
		for _, key := range []string{"sticky", "move", "migrate"} {
			r.hints[key] = `; to keep data, use volume "data" { destination = "/data" }`
		}
	})
}

func (p *parser) readVolumes(b *body, t *api.Task) {
	b.each("volume", 1, func(r *body) {
		v := api.VolumeRequest{Name: r.block.Labels[0]}
		r.text("source", &v.Source)
		r.text("destination", &v.Destination)
		r.text("access", &v.Access)
		r.boolean("replicated", &v.Replicated)
		r.boolean("per_instance", &v.PerInstance)
		r.text("subpath", &v.Subpath)
		r.boolean("no_copy", &v.NoCopy)
		seed := ""
		r.text("seed", &seed)
		if seed != "" {
			v.Seed = &api.Seed{Source: seed}
		}
		readOnly := false
		r.boolean("read_only", &readOnly)
		if readOnly {
			if v.Access != "" && v.Access != api.AccessMultiReader {
				p.addf(r.attr("read_only").Expr.Range(), "read_only = true requires access = %q, got %q",
					api.AccessMultiReader, v.Access)
			}
			v.Access = api.AccessMultiReader
		}
		backup := true
		r.boolean("backup", &backup)
		v.NoBackup = !backup
		r.singleBlock("backup", func(r *body) { v.Backup = p.readBackup(r) })
		t.Volumes = append(t.Volumes, v)
	})
}

func (p *parser) readBackup(r *body) *api.VolumeBackupPolicy {
	policy := &api.VolumeBackupPolicy{}
	r.positiveDuration("every", &policy.Every, "back up whenever files have changed")
	policy.Fixed = policy.Every == api.DefaultVolumeBackupEvery
	r.integer("keep", &policy.Keep, 1, api.MaxVolumeBackupKeep)
	r.positiveDuration("max_pause", &policy.MaxPause, "allow "+brief.Duration(api.DefaultMaxPause))
	r.text("continuous", &policy.Continuous)
	p.readRehearse(r, policy)
	r.stringList("command", &policy.Command, 0)
	if a := r.attr("command"); a != nil && len(policy.Command) == 0 && !r.hasErrors() {
		p.addf(a.Expr.Range(), "command must not be empty; remove it to back up the volume's files")
	}
	pause := len(policy.Command) == 0
	r.boolean("pause", &pause)
	if pause && len(policy.Command) > 0 {
		p.addf(r.attr("pause").Expr.Range(), "pause = true is not allowed with command, which needs a running instance")
	}
	policy.NoPause = !pause
	return policy
}

func (p *parser) readRehearse(r *body, policy *api.VolumeBackupPolicy) {
	v, rng, ok := r.value("rehearse", 0)
	switch {
	case !ok:
		return
	case v.RawEquals(cty.False):
		policy.NoRehearsal = true
	case v.Type() == cty.String:
		r.positiveDuration("rehearse", &policy.Rehearse, "rehearse once a week, or set it to false")
	default:
		p.addf(rng, `rehearse must be a quoted duration, such as "24h", or false`)
	}
}
