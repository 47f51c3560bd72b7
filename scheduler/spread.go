package scheduler

import (
	"cube/api"
	"cube/internal/model"
)

// spreadTable describes how a task's instances are spread over the values of one attribute.
//
// The cost of an attribute value is (instances + 1) / target share, so doubling the share halves the rate at which the
// cost grows. Always choosing the cheapest value is equivalent to the D'Hondt method of apportionment. A value's cost
// depends only on its own instance count, so a placement changes the cost of just one group in a ranking.
type spreadTable struct {
	of     []int32 // index of each feasible node's value
	counts []int32 // number of instances for each value
	unit   []float64
}

// minShare is used in place of a zero target share, so that attribute values with no share are a last resort but are
// still filled evenly.
const minShare = 1.0 / 1000

func (t *spreadTable) cost(value int32) float64 { return float64(t.counts[value]+1) * t.unit[value] }

func newSpreadTables(r *request, rows []model.AllocationRow) []spreadTable {
	var tables []spreadTable
	for _, s := range r.task.Spreads {
		tables = append(tables, newSpreadTable(r, s, rows))
	}
	return tables
}

// newSpreadTable counts the task's instances by attribute value, considering only values found on nodes that can run
// the task. Nodes that lack the attribute are grouped under an extra value whose target share is zero.
func newSpreadTable(r *request, s api.Spread, rows []model.AllocationRow) spreadTable {
	v := r.view
	t := spreadTable{of: make([]int32, len(v.nodes))}
	known := map[string]int32{}
	var names []string
	unset := int32(-1)
	r.feasible.each(func(node int) {
		name, ok := v.nodes[node].Attribute(s.Attribute)
		value, seen := known[name]
		if !ok {
			value, seen = unset, unset >= 0
		}
		if !seen {
			value = int32(len(names))
			names = append(names, name)
			if ok {
				known[name] = value
			} else {
				unset = value
			}
		}
		t.of[node] = value
	})
	t.counts = make([]int32, len(names))
	for i := range rows {
		row := &rows[i]
		if !row.Wanted() || row.Task != r.task.Name || row.NodeOrdinal < 0 {
			continue
		}
		name, ok := v.nodes[row.NodeOrdinal].Attribute(s.Attribute)
		if value, seen := known[name]; ok && seen {
			t.counts[value]++
		} else if !ok && unset >= 0 {
			t.counts[unset]++
		}
	}
	t.unit = spreadUnits(s, names, unset)
	return t
}

// spreadUnits returns the per-instance cost for each attribute value. The cost is the spread's weight divided by the
// value's share, normalized to an even split. Any remaining percentage is divided equally among values that have no
// explicit target.
func spreadUnits(s api.Spread, names []string, unset int32) []float64 {
	targets := make(map[string]float64, len(s.Targets))
	left := 1.0
	for _, target := range s.Targets {
		targets[target.Value] = float64(target.Percent) / 100
		left -= float64(target.Percent) / 100
	}
	total, others := 0, 0
	for i, name := range names {
		if int32(i) == unset {
			continue
		}
		total++
		if _, ok := targets[name]; !ok {
			others++
		}
	}
	units := make([]float64, len(names))
	for i, name := range names {
		share, ok := targets[name]
		switch {
		case int32(i) == unset:
			share = 0
		case !ok:
			share = left / float64(others)
		}
		units[i] = float64(s.Weight) * spreadUnit / (max(share, minShare) * float64(max(total, 1)))
	}
	return units
}
