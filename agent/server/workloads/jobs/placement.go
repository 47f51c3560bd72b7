package jobs

import (
	"context"
	"slices"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/agent/server/workloads/scheduling"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/scheduler"
)

// JobPlacement implements api.JobBrowser.
func (s *Service) JobPlacement(ctx context.Context, name string, f api.InstanceFilter,
	q api.Query) (*api.PlacementReport, api.ReadMeta, error) {
	own := view.JobKeys(name, fsm.TableJobs, fsm.TableJobEvaluations)
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.PlacementReport]{
		Keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			keys, err := own(snapshot)
			// Watch all allocations, since other jobs also affect the available capacity.
			return append(keys, fsm.WatchKey{Table: fsm.TableNodes}, fsm.WatchKey{Table: fsm.TableAllocations}), err
		},
		Get: func(*fsm.Snapshot) (*api.PlacementReport, error) {
			var loads map[string]api.NodeLoad // Only the leader knows the node loads.
			if t, err := s.replica.CurrentLeadership(); err == nil {
				loads = s.dispatcher.Directory(t).Loads(time.Now())
			}
			report := func(snapshot *fsm.Snapshot, o scheduler.Options) (*api.PlacementReport, error) {
				return placement(snapshot, name, f, o)
			}
			return scheduling.OnServer(ctx, s.scheduling, loads, report)
		},
	})
}

func placement(snapshot *fsm.Snapshot, name string, f api.InstanceFilter,
	o scheduler.Options) (*api.PlacementReport, error) {
	job := snapshot.Job(name)
	switch {
	case job == nil:
		return nil, view.JobNotFound(snapshot, name)
	case job.Stopped:
		return &api.PlacementReport{Summary: "The job is stopped"}, nil
	}
	task, notPlaced := taskToExplain(snapshot, job, f.Task)
	if task == nil {
		return nil, api.Errorf(api.CodeNotFound, "job %.80q has no task %.80q", name, f.Task)
	}
	d := scheduler.Diagnose(snapshot, job, task.Name, o)
	wording.PlainDiagnosis(&d)
	p := &api.PlacementReport{Task: task.Name, NotPlaced: notPlaced, Algorithm: d.Algorithm, Nodes: len(d.Nodes),
		Closest: wording.ClosestMatch(&d)}
	if d.Nearest >= 0 {
		p.Fix = wording.SmallerResources(task, &d.Nodes[d.Nearest])
	}
	p.Notes = slices.DeleteFunc([]string{d.Limit, d.Advice}, func(note string) bool { return note == "" })
	for _, w := range namesWarnings(snapshot, job) {
		p.Notes = append(p.Notes, w.Line())
	}
	addCandidates(p, &d, nodesNamed(snapshot, f.Node))
	p.Summary = wording.FitSummary(&d, p.Fit)

	const shortID = 8
	reasons, more := instanceReasons(snapshot, name, task.Name, f.Slot, api.MaxCandidates)
	p.More = more
	for _, r := range reasons {
		p.Instances = append(p.Instances, api.PlacedInstance{Name: r.Name, ID: r.Allocation, Node: r.Node,
			Version: r.JobVersion, At: r.At,
			Reason: wording.PlacedBecause(&r, func(id string) string { return id[:shortID] })})
	}
	return p, nil
}

// taskToExplain returns the named task, and why the scheduler could not place all of its instances. If name is empty,
// it picks the first task with unplaced instances, falling back to the job's first task.
func taskToExplain(snapshot *fsm.Snapshot, job *api.Job, name string) (*api.Task, []string) {
	if e := snapshot.Open(job.Name); e != nil {
		for i := range e.Explanations {
			x := &e.Explanations[i]
			if name != "" && name != x.Task {
				continue
			}
			lines := wording.Explanation(x, time.Time{})
			if t := job.Task(x.Task); t != nil && len(lines) > 0 {
				return t, lines
			}
		}
	}
	if name == "" {
		return job.Tasks[0], nil
	}
	return job.Task(name), nil
}

// addCandidates groups all nodes, and lists the best candidates among the selected nodes. If selected is nil, all nodes
// are selected.
func addCandidates(p *api.PlacementReport, d *api.TaskDiagnosis, selected map[string]bool) {
	nodes := d.BestFirst()
	groups := wording.NodeGroups(nodes)
	p.Groups = groups[:min(len(groups), api.MaxCandidates)]
	for i := range nodes {
		if nodes[i].Score != nil {
			p.Fit++
		}
		if selected != nil && !selected[nodes[i].ID] {
			continue
		}
		p.Matches++
		if p.Matches <= api.MaxCandidates {
			p.Candidates = append(p.Candidates, wording.Candidate(&nodes[i], d.Algorithm, time.Time{}))
		}
	}
}
