package status

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"cube/api"
	"cube/api/problemkind"
	"cube/fsm"
)

// Problems implements api.StatusReader.
func (s *Service) Problems(ctx context.Context, f api.ProblemFilter,
	q api.Query) (*api.ProblemList, api.ReadMeta, error) {
	if f.Job != "" {
		if err := api.PermissionsFrom(ctx).RequireFor(api.CapRead, f.Job); err != nil {
			return nil, api.ReadMeta{}, err
		}
	}
	snapshot, meta, err := s.readState(ctx, q)
	if err != nil {
		return nil, meta, err
	}
	var found []api.Problem
	switch {
	case f.Job != "":
		found, err = s.problemsOfJob(ctx, snapshot, f.Job)
	case f.Node != "" || f.Nodes:
		found, err = s.problemsOfNodes(ctx, snapshot, f.Node)
	default:
		found, err = s.currentProblems(ctx, snapshot)
	}
	if err != nil {
		return nil, meta, err
	}
	out := &api.ProblemList{}
	out.Problems, out.More = shorten(found)
	return out, meta, nil
}

// ProblemsByJob returns the problems that concern each job, as the caller in ctx may see them. The result may name jobs
// that the caller can't see. See api.ProblemFilter.Job.
func (s *Service) ProblemsByJob(ctx context.Context, snapshot *fsm.Snapshot) (map[string][]api.Problem, error) {
	list, err := s.currentProblems(ctx, snapshot)
	return byJob(snapshot, list), err
}

// OwnProblems is like ProblemsByJob, but only has the problems of the jobs and their volumes, whether they are causes
// or consequences. Each look at a job asks for them, so in a large cluster they are those of the tracker's last pass.
func (s *Service) OwnProblems(ctx context.Context, snapshot *fsm.Snapshot) (_ map[string][]api.Problem, err error) {
	var list []api.Problem
	if !isLarge(snapshot) {
		list, err = s.currentProblems(ctx, snapshot)
	} else if l := s.replica.Leadership(); l != nil {
		list = *cmp.Or(s.tracker.Get(l).list.Load(), &list)
	}
	own := map[string][]api.Problem{}
	for _, cause := range list {
		for _, p := range append([]api.Problem{cause}, cause.Consequences...) {
			if p.Object == api.ProblemJob || p.Object == api.ProblemVolume {
				p.Consequences = nil
				for _, job := range jobsOf(snapshot, &p) {
					own[job] = append(own[job], p)
				}
			}
		}
	}
	return own, err
}

// currentProblems is listProblems for a screen that doesn't show the servers. The leader doesn't ask them again, so
// that a dead one causes no delay.
func (s *Service) currentProblems(ctx context.Context, snapshot *fsm.Snapshot) ([]api.Problem, error) {
	servers := &api.ClusterStatus{Index: snapshot.Index()}
	if l := s.replica.Leadership(); l != nil {
		servers = s.tracker.Get(l).servers.Load()
	} else {
		s.addServers(ctx, servers)
	}
	return s.listProblems(ctx, snapshot, servers, s.routineFindings(ctx))
}

func (s *Service) problemsOfJob(ctx context.Context, snapshot *fsm.Snapshot, job string) ([]api.Problem, error) {
	if isLarge(snapshot) && s.looksFine(snapshot, job) {
		return nil, nil // The list costs a look at every node, which is too much for each healthy job's status.
	}
	all, err := s.ProblemsByJob(ctx, snapshot)
	return all[job], err
}

// looksFine reports whether a job's status is good, and the tracker's latest pass found nothing that concerns it.
func (s *Service) looksFine(snapshot *fsm.Snapshot, job string) bool {
	good := []string{api.JobRunning, api.JobWaiting, api.JobComplete, api.JobDead}
	l := s.replica.Leadership()
	if l == nil || !slices.Contains(good, snapshot.Summary(job).Status) {
		return false
	}
	list := s.tracker.Get(l).list.Load()
	return list != nil && len(byJob(snapshot, *list)[job]) == 0
}

// problemsOfNodes returns the problems of one node's machine, or of all if nameOrID is empty.
func (s *Service) problemsOfNodes(ctx context.Context, snapshot *fsm.Snapshot, nameOrID string) ([]api.Problem, error) {
	concerns := func(p api.Problem) bool {
		return p.Object == api.ProblemNode || (p.Object == api.ProblemServer && p.NodeID != "")
	}
	if nameOrID != "" {
		n, err := s.dispatcher.FindNode(snapshot, nameOrID)
		if err != nil {
			return nil, err
		}
		concerns = func(p api.Problem) bool {
			hasOnlyName := p.NodeID == "" && p.Name == n.Name
			return p.Object.IsMachine() && (p.NodeID == n.ID || hasOnlyName)
		}
	}
	list, err := s.currentProblems(ctx, snapshot)
	return slices.DeleteFunc(list, func(p api.Problem) bool {
		return !concerns(p) && !slices.ContainsFunc(p.Consequences, concerns)
	}), err
}

// byJob returns the entries of the list that concern each job, in the same order. Each only has the consequences for
// that job. It doesn't modify the list.
func byJob(s *fsm.Snapshot, list []api.Problem) map[string][]api.Problem {
	out := map[string][]api.Problem{}
	owners := sync.OnceValue(func() map[string][]string { return jobsBySite(s) })
	for _, p := range list {
		consequences := map[string][]api.Problem{}
		for _, job := range jobsOf(s, &p) {
			consequences[job] = nil
		}
		for _, site := range p.Sites { // A site is down before its job has a problem of its own.
			for _, job := range owners()[site] {
				consequences[job] = nil
			}
		}
		for _, c := range p.Consequences {
			for _, job := range jobsOf(s, &c) {
				consequences[job] = append(consequences[job], c)
			}
		}
		for job, own := range consequences {
			p.Consequences = own
			out[job] = append(out[job], p)
		}
	}
	return out
}

func jobsBySite(s *fsm.Snapshot) map[string][]string {
	out := map[string][]string{}
	for j := range s.RoutedJobs() {
		for _, claim := range j.RouteClaims() {
			out[claim.Name] = append(out[claim.Name], j.Name)
		}
	}
	return out
}

// jobsOf returns the jobs that a problem concerns by itself, whatever its consequences. It has no duplicates.
func jobsOf(s *fsm.Snapshot, p *api.Problem) (jobs []string) {
	if p.Job != "" {
		jobs = append(jobs, p.Job)
	}
	switch {
	case p.Object == api.ProblemJob:
		jobs = append(jobs, p.Name) // It may be a run of p.Job.
	case p.Object == api.ProblemVolume:
		for _, b := range bindingsOf(s, p) {
			jobs = append(jobs, b.Job)
		}
	case p.Object == api.ProblemNode && threatensInstances(p):
		for row := range s.NodeRows(p.NodeID) {
			if row.Live() {
				jobs = append(jobs, row.Job)
			}
		}
	}
	slices.Sort(jobs)
	return slices.Compact(jobs)
}

// threatensInstances reports whether a node's problem casts doubt on instances that still look healthy.
func threatensInstances(p *api.Problem) bool {
	blocks := problemkind.Of(p.Kind).Blocks
	return blocks == problemkind.BlocksNode || (blocks == problemkind.BlocksMachine && p.Kind != api.KindReboot)
}

// bindingsOf returns the bindings of the volume that has a problem. For a spare copy, those lead to the current one.
func bindingsOf(s *fsm.Snapshot, p *api.Problem) []api.VolumeBinding {
	node := p.NodeID
	if n := s.Node(node); n != nil && p.Kind == api.KindSpareCopy {
		if v := n.Volume(p.Name); v != nil {
			row, _ := s.VolumeOfCopy(n.ID, v.Name, v.ID)
			if home := row.Home(); home != nil {
				node = home.NodeID
			}
		}
	}
	return s.VolumeBindingsOn(node, p.Name)
}
