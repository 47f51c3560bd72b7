package scheduler

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
)

// These limits keep an explanation below api.MaxExplanationSize, even if attributes and reasons are very long.
const (
	maxFilters     = 8
	maxFilterName  = 96
	maxFilterValue = 112
	maxValues      = 3 // maximum number of distinct values to show
)

// refusal describes the first filter that rejected a node. Amounts are stored as numbers so that they can be aggregated
// across nodes.
type refusal struct {
	rank int // number of filters passed before this one
	api.Filter
	wanted api.Reason // only set for non-numeric filters
	seen   api.Reason // only set for non-numeric filters
	// ask and free are the requested and available amounts. For non-numeric filters, they are 1 and 0, respectively.
	ask, free int64
}

// shortfall returns the fraction of the request that the node cannot satisfy.
func (f *refusal) shortfall() float64 {
	return float64(f.ask-f.free) / float64(f.ask)
}

// nearerThan reports whether f's node comes closer to fitting than the other's: it passes more filters, or lacks less.
func (f *refusal) nearerThan(other *refusal) bool {
	if f.rank != other.rank {
		return f.rank > other.rank
	}
	return f.shortfall() < other.shortfall()
}

// refusal returns the first filter that rejects the node. ok is false if the node can currently run another instance.
func (r *request) refusal(node int) (f refusal, ok bool) {
	for f := range r.failedFilters(node) {
		return f, true
	}
	return refusal{}, false
}

// failedFilters yields each filter that rejects the node, in order.
func (r *request) failedFilters(node int) iter.Seq[refusal] {
	return func(yield func(refusal) bool) {
		rank := 0
		for _, filters := range [2][]filter{r.fixed, r.others} {
			for i := range filters {
				f := &filters[i]
				applies := f.applies == nil || f.applies(node)
				if applies && !f.passes(node) {
					ask, free := int64(1), int64(0)
					if f.amount != nil {
						ask, free = f.amount(node)
					}
					refused := refusal{
						rank:   rank,
						Filter: f.Filter,
						wanted: f.wanted,
						seen:   f.seen(node),
						ask:    ask,
						free:   free,
					}
					if !yield(refused) {
						return
					}
				}
				rank++
			}
		}
		ask, free := r.task.Reserved(), r.view.free[node]
		if ask.CPU > free.CPU && !yield(amountRefusal(rank, api.FilterCPU, ask.CPU, free.CPU)) {
			return
		}
		if ask.Memory > free.Memory && !yield(amountRefusal(rank+1, api.FilterMemory, ask.Memory, free.Memory)) {
			return
		}
		if ask.Disk > free.Disk && !yield(amountRefusal(rank+2, api.FilterDisk, ask.Disk, free.Disk)) {
			return
		}
		ports := r.view.freeDynamicPorts(node, min(r.dynamic, r.portShare(node)))
		if ports < r.dynamic {
			yield(amountRefusal(rank+3, api.FilterDynamicPorts, int64(r.dynamic), int64(ports)))
		}
	}
}

func amountRefusal(rank int, kind api.FilterKind, ask, free int64) refusal {
	// Free capacity can be negative if the node is overcommitted, for example after the machine was downsized.
	return refusal{rank: rank, Filter: api.Filter{Kind: kind}, ask: ask, free: max(free, 0)}
}

// explain records in e why no node can run another instance of the task.
func (r *request) explain(e *api.Explanation) { r.explainAmong(e, r.view.everyNode()) }

// explainAmong is like explain but considers only the given nodes.
func (r *request) explainAmong(e *api.Explanation, nodes iter.Seq[int]) {
	e.Nodes = len(r.view.nodes)
	if e.Nodes == 0 {
		e.Note = reason.Join(reason.NoNodes.New(), e.Note)
		return
	}
	sums := map[int]*refusals{}
	var ordered []*refusals
	nearest, miss := -1, refusal{}
	for node := range nodes {
		f, ok := r.refusal(node)
		if !ok {
			// No filter rejects this node. This should never happen, because the tests verify that the filters are
			// consistent.
			continue
		}
		if !e.Outage && f.Kind == api.FilterDriver {
			e.Outage = r.fitsButForFault(node)
		}
		if nearest < 0 || f.nearerThan(&miss) {
			nearest, miss = node, f
		}
		s := sums[f.rank]
		if s == nil {
			s = newRefusals(f)
			sums[f.rank] = s
			ordered = append(ordered, s)
		}
		s.add(&f)
	}
	slices.SortFunc(ordered, func(a, b *refusals) int {
		return cmp.Or(cmp.Compare(b.nodes, a.nodes), cmp.Compare(a.rank, b.rank))
	})
	e.Filters = filterCounts(ordered)
	if nearest >= 0 {
		near := newRefusals(miss)
		near.add(&miss)
		name := brief.Text(r.view.nodes[nearest].Name, maxFilterName)
		e.Nearest = &api.NearestMiss{Node: name, FilterResult: near.result()}
	}
}

// fitsButForFault reports whether only a fault of the task's driver keeps the node from running an instance.
func (r *request) fitsButForFault(node int) bool {
	if r.view.nodes[node].Drivers[r.task.Driver].Fault == "" {
		return false
	}
	for f := range r.failedFilters(node) {
		if f.Kind != api.FilterDriver {
			return false
		}
	}
	return true
}

// refusals counts the nodes rejected by a single filter.
type refusals struct {
	refusal
	nodes     int
	low, high int64              // minimum and maximum free capacity
	seen      map[api.Reason]int // number of nodes for each value
}

func newRefusals(f refusal) *refusals {
	return &refusals{refusal: f, low: f.free, high: f.free, seen: map[api.Reason]int{}}
}

func (s *refusals) add(f *refusal) {
	s.nodes++
	if !f.Kind.Numeric() {
		s.seen[f.seen]++
		return
	}
	s.low, s.high = min(s.low, f.free), max(s.high, f.free)
}

// result summarizes the rejected nodes as either a range of free capacity or a list of the most common values.
func (s *refusals) result() api.FilterResult {
	if s.Kind.Numeric() {
		return api.FilterResult{Filter: s.Filter, Need: s.ask, Least: s.low, Most: s.high}
	}
	values := slices.Sorted(maps.Keys(s.seen))
	slices.SortStableFunc(values, func(a, b api.Reason) int { return cmp.Compare(s.seen[b], s.seen[a]) })
	if len(values) > maxValues {
		values = append(values[:maxValues], reason.MoreValues.New())
	}
	return api.FilterResult{Filter: s.Filter, Wanted: s.wanted, Seen: reason.Join(values...)}
}

func (s *refusals) count() api.FilterCount {
	return api.FilterCount{FilterResult: s.result(), Nodes: s.nodes}
}

// filterCounts returns the filters that rejected the most nodes. The remaining filters are merged into a single entry
// so that every node is counted.
func filterCounts(ordered []*refusals) []api.FilterCount {
	var out []api.FilterCount
	for i, s := range ordered {
		if i >= maxFilters {
			out[maxFilters].Nodes += s.nodes
			continue
		}
		out = append(out, s.count())
		if i == maxFilters-1 && len(ordered) > maxFilters {
			out = append(
				out,
				api.FilterCount{FilterResult: api.FilterResult{Filter: api.Filter{Kind: api.FilterOther}}},
			)
		}
	}
	return out
}
