package whatif

import (
	"maps"
	"slices"

	"cube/api"
)

// lose takes a node out of service. Its instances must be rescheduled unless they were already stopping.
func (m *simulation) lose(id, how string, change func(*api.Node)) error {
	node, ok := m.ordinal(id)
	if !ok {
		return api.Errorf(api.CodeNotFound, "node %.80s not found", id)
	}
	assumed := *m.nodes[node] // Modify a copy of the node, because the view detects changes by comparing pointers.
	change(&assumed)
	m.nodes[node], m.gone[node] = &assumed, how
	for row := range m.NodeRows(id, 0) {
		if !row.Live() {
			continue
		}
		if row.Desired == api.DesiredRun {
			m.fates(row.Job)[row.ID] = losesNode
			m.leave[node]++
		}
		if how == "down" {
			m.end(row, api.PhaseLost)
			continue
		}
		row.Desired = api.DesiredStop
		m.end(row, api.PhaseComplete)
	}
	return nil
}

func goesDown(n *api.Node) { n.Status = api.NodeDown }

// affectedJobs returns the sorted names of the jobs that would lose instances.
func (m *simulation) affectedJobs() []string { return slices.Sorted(maps.Keys(m.fateByJob)) }

func (m *simulation) scale(s *api.ScaleAssumption) error {
	old := m.Job(s.Job)
	if old == nil {
		return api.Errorf(api.CodeNotFound, "job %.80q not found", s.Job)
	}
	place, err := old.CheckScale(s.Task, s.Count)
	if err != nil {
		return err
	}
	scaled, task := *old, *old.Tasks[place]
	task.Count = s.Count
	scaled.Tasks = slices.Clone(old.Tasks)
	scaled.Tasks[place] = &task
	m.jobs[s.Job] = withoutDependencies(&scaled)
	m.change(s.Job)
	return nil
}

func (m *simulation) change(job string) {
	if !slices.Contains(m.changed, job) {
		m.changed = append(m.changed, job)
	}
}
