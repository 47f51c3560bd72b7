package wording

import (
	"slices"

	"cube/api"
)

// PlainExplanations copies the explanations for the HTTP API, replacing codes with English text. The copies can still
// be passed to other functions in this package.
func PlainExplanations(explanations []api.Explanation) []api.Explanation {
	out := slices.Clone(explanations)
	for i := range out {
		out[i] = *PlainExplanation(&out[i])
	}
	return out
}

// PlainExplanation is like PlainExplanations, but for a single explanation, which can be nil.
func PlainExplanation(e *api.Explanation) *api.Explanation {
	if e == nil {
		return nil
	}
	out := *e
	out.Note = PlainReason(e.Note)
	out.Filters = slices.Clone(e.Filters)
	for i := range out.Filters {
		plainResult(&out.Filters[i].FilterResult)
	}
	if e.Nearest != nil {
		nearest := *e.Nearest
		plainResult(&nearest.FilterResult)
		out.Nearest = &nearest
	}
	return &out
}

// PlainDiagnosis replaces the codes in d with English text. For each node, it also adds a hint about what must change
// for the task to run there.
func PlainDiagnosis(d *api.TaskDiagnosis) {
	d.Limit = volumeLimit(d)
	d.Advice = Reason(d.RawAdvice)
	for i := range d.Nodes {
		n := &d.Nodes[i]
		n.Remedy = remedy(n)
		for k := range n.Failures {
			plainResult(&n.Failures[k].FilterResult)
		}
	}
}

// plainResult is like PlainReason for the lists in f.
func plainResult(f *api.FilterResult) {
	f.Wanted = api.Reason(list(f.Wanted))
	f.Seen = api.Reason(list(f.Seen))
}
