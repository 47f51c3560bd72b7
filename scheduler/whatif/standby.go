package whatif

import (
	"slices"

	"cube/api"
)

// promoteStandbys sends each lost database that fails over to the node of its standby, whose room it gets.
func (m *simulation) promoteStandbys() {
	for _, lost := range m.lost {
		j := m.Job(lost.Job)
		if !j.FailsOver() || j.Task(lost.Task) == nil {
			continue
		}
		for _, name := range j.BoundVolumes(j.Task(lost.Task).ForSlot(lost.Slot)) {
			v := m.OwnVolume(name)
			if v.Home() != nil || v.Standby.Stage != api.StandbySynchronous {
				continue
			}
			for standby := range m.JobRows(v.Standby.Job) {
				if standby.Live() {
					m.end(standby, api.PhaseComplete)
					m.jobs[j.Name] = pinnedTo(j, lost.Task, standby.Node)
				}
			}
		}
	}
}

func pinnedTo(j *api.Job, task, node string) *api.Job {
	next, t := *j, *j.Task(task)
	t.Constraints = append(slices.Clip(t.Constraints),
		api.Constraint{Attribute: "node.id", Operator: api.OpEqual, Value: node})
	next.Tasks = slices.Clone(j.Tasks)
	next.Tasks[slices.Index(j.Tasks, j.Task(task))] = &t
	return &next
}
