package status

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/fsm"
)

// These limits keep the number of series in the low thousands, however many jobs there are.
const (
	maxMetricJobs  = 1000
	maxMetricTasks = 5000
)

// JobMetrics counts the instances of a job, including those of the jobs that it has launched.
type JobMetrics struct {
	Name   string // "" for the entry that aggregates all jobs over the limit
	Type   api.JobType
	Status string // see api.JobSummary; "" for the aggregate, and if only launched jobs are left
	Tasks  []TaskMetrics

	created uint64
}

// TaskMetrics counts a task's instances. Completed batch instances don't count toward Wanted.
type TaskMetrics struct {
	Name            string
	Wanted, Healthy int
}

func (j *JobMetrics) add(t TaskMetrics) {
	i := slices.IndexFunc(j.Tasks, func(have TaskMetrics) bool { return have.Name == t.Name })
	if i < 0 {
		j.Tasks = append(j.Tasks, t)
		return
	}
	j.Tasks[i].Wanted += t.Wanted
	j.Tasks[i].Healthy += t.Healthy
}

// jobMetrics counts the instances of all jobs that are not stopped. The oldest jobs come first.
func jobMetrics(s *fsm.Snapshot) (out []*JobMetrics) {
	byName := map[string]*JobMetrics{}
	for j := range s.Jobs() {
		if j.Stopped || j.OneOff != nil { // A release step or console is no instance of its parent.
			continue
		}
		name := cmp.Or(j.Parent, j.Name)
		m := byName[name]
		if m == nil {
			m = &JobMetrics{Name: name, Type: j.Type, created: j.CreateIndex}
			byName[name] = m
			out = append(out, m)
		}
		if j.Parent == "" {
			m.Status = s.Summary(j.Name).Status
		}
		for _, t := range taskMetrics(s, j) {
			m.add(t)
		}
	}
	slices.SortStableFunc(out, func(a, b *JobMetrics) int { return cmp.Compare(a.created, b.created) })
	return out
}

// taskMetrics counts the instances of each task. For most jobs, it uses the job summary to avoid scanning the
// instances.
func taskMetrics(s *fsm.Snapshot, j *api.Job) []TaskMetrics {
	out := make([]TaskMetrics, len(j.Tasks))
	for i, t := range j.Tasks {
		out[i].Name = t.Name
	}
	sum := s.Summary(j.Name)
	finished := sum.Status == api.JobComplete || sum.Status == api.JobFailed
	if j.Launches() || finished {
		return out
	}
	fullyHealthy := sum.Status == api.JobRunning && sum.Healthy == sum.Desired
	switch {
	case len(out) == 1:
		out[0].Wanted = sum.Desired
		if j.MayComplete(j.Tasks[0]) {
			out[0].Wanted -= sum.Counts.Complete
		}
		out[0].Healthy = sum.Healthy
	case fullyHealthy && !j.Type.EveryNode():
		for i, t := range j.Tasks {
			out[i].Wanted = j.CountOf(t)
			out[i].Healthy = j.CountOf(t)
		}
	default:
		countSlots(s, j, out)
	}
	return out
}

// countSlots scans the job's instances and fills in out, which has an entry for each task.
func countSlots(s *fsm.Snapshot, j *api.Job, out []TaskMetrics) {
	index := map[string]int{}
	for i, t := range j.Tasks {
		index[t.Name] = i
		if !j.Type.EveryNode() {
			out[i].Wanted = j.CountOf(t)
		}
	}
	// The rows are ordered by slot. A slot counts once, even if it also has a canary.
	type slot struct {
		task   string
		number uint32
	}
	var occupied, healthy slot
	for row := range s.JobRows(j.Name) {
		i, known := index[row.Task]
		if !known || row.Desired != api.DesiredRun {
			continue
		}
		at := slot{row.Task, row.Slot}
		occupiesNewSlot := row.Phase != api.PhaseLost && at != occupied
		if j.Type.EveryNode() && occupiesNewSlot {
			occupied = at
			out[i].Wanted++
		}
		if j.MayComplete(j.Tasks[i]) && row.Phase == api.PhaseComplete {
			out[i].Wanted--
		}
		if row.Health == api.HealthHealthy && at != healthy {
			healthy = at
			out[i].Healthy++
		}
	}
	if e := s.Open(j.Name); e != nil && j.Type.EveryNode() {
		for _, x := range e.Explanations {
			if i, known := index[x.Task]; known {
				out[i].Wanted += x.Wanted - x.Placed
			}
		}
	}
}

// limitJobs returns the jobs that p can see. Jobs over the limits are aggregated into a final, unnamed entry. They
// are the newest jobs.
func limitJobs(p *api.Permissions, jobs []*JobMetrics) (out []*JobMetrics, summed int) {
	var other JobMetrics
	tasks := 0
	for _, j := range jobs {
		if !p.Sees(j.Name) {
			continue
		}
		tasks += len(j.Tasks)
		if len(out) < maxMetricJobs && tasks <= maxMetricTasks {
			out = append(out, j)
			continue
		}
		summed++
		for _, t := range j.Tasks {
			other.add(TaskMetrics{Wanted: t.Wanted, Healthy: t.Healthy})
		}
	}
	if summed > 0 {
		out = append(out, &other)
	}
	return out, summed
}
