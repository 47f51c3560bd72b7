package scheduler

// withAffinities extends the base scoring function with the task's affinities.
func (r *request) withAffinities(base scoring) scoring {
	type affinity struct {
		nodes  bitmap
		weight float64
	}
	var affinities []affinity
	for _, a := range r.task.Affinities {
		match, err := newMatcher(a.Operator, a.Value)
		if err != nil {
			continue // no node matches an invalid affinity
		}
		affinities = append(affinities, affinity{r.view.set(conditionKey(a.Attribute, a.Operator, a.Value),
			attributeTest(a.Attribute, match)),
			float64(a.Weight) * affinityUnit})
	}
	if len(affinities) == 0 {
		return base
	}
	return func(node int) float64 {
		score := base(node)
		for _, w := range affinities {
			if w.nodes.has(node) {
				score += w.weight
			}
		}
		return score
	}
}
