package jobspec

import "cube/api"

// readScale reads the scale block. The task's count defaults to the minimum.
func (p *parser) readScale(b *body, t *api.Task) {
	// The scale block also has cpu and memory keys, but users who set them directly on the task usually meant to put
	// them in the resources block.
	for _, key := range []string{"cpu", "memory"} {
		b.hints[key] = "; it belongs in resources { ... }"
	}
	b.singleBlock("scale", func(r *body) {
		s := &api.Scale{Min: 1}
		r.integer("min", &s.Min, 0, api.MaxTaskInstances)
		s.Max = s.Min
		r.integer("max", &s.Max, 0, api.MaxTaskInstances)
		s.CPU = readTarget(r, "cpu")
		s.Memory = readTarget(r, "memory")
		r.integer("requests", &s.Requests, 1, api.MaxRequestsTarget)
		r.text("time_zone", &s.TimeZone)
		r.each("at", 1, func(at *body) { s.At = append(s.At, readScaleSchedule(at, s)) })
		r.finish()
		if s.HasTarget() && r.attr("max") == nil && !r.hasErrors() {
			p.addf(r.block.DefRange(), "max is required: set it to the highest number of instances to run")
		}
		t.Scale = s
		if b.attr("count") == nil {
			t.Count = s.Min
		}
	})
}

// readTarget reads a percentage and rejects 0, which package api would treat as unset.
func readTarget(r *body, key string) float64 {
	percent := r.percentage(key)
	if percent == nil {
		return 0
	}
	if *percent == 0 {
		r.p.addf(r.attr(key).Expr.Range(), "%s must be at least 1%%, got 0%%", key)
	}
	return *percent
}

// readScaleSchedule reads an at block. Missing limits are taken from the scale block.
func readScaleSchedule(r *body, s *api.Scale) api.ScaleSchedule {
	at := api.ScaleSchedule{Cron: r.block.Labels[0], Min: s.Min, Max: s.Max}
	r.integer("min", &at.Min, 0, api.MaxTaskInstances)
	if !s.HasTarget() { // Without a target, max is optional.
		at.Max = max(at.Max, at.Min)
	}
	r.integer("max", &at.Max, 0, api.MaxTaskInstances)
	return at
}
