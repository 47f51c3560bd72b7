package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/agent/server/security/access"
	"cube/agent/server/workloads/scheduling"
	"cube/api"
	"cube/fsm"
	"cube/fsm/launch"
	"cube/scheduler"
)

// DispatchJob implements api.Dispatches. Malformed requests are rejected before anything is written to the log.
func (s *Service) DispatchJob(ctx context.Context, name string, r api.DispatchRequest,
	w api.WriteMeta) (*api.Registered, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	// The payload and metadata can control what the job executes.
	if err := s.access.NewHostCheck(ctx).CurrentVersion(name); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	// A repeated request returns its existing run, even if the node or the quota has gone since.
	err := s.resolveChoices(snapshot, name, &r)
	if err != nil && !snapshot.Launches().Knows(name, r.ID) {
		return nil, err
	}
	request := launch.Request{Name: name, Dispatch: &r, By: access.Submitter(ctx)}
	return s.scheduling.AddWork(ctx, w, func() (*api.Registered, error) {
		return s.replica.WriteJobs(&fsm.LaunchJob{Request: request}, w)
	})
}

// resolveChoices replaces the name of r's node with its ID, and applies checkChoices.
func (s *Service) resolveChoices(snapshot *fsm.Snapshot, name string, r *api.DispatchRequest) error {
	if r.Node != "" {
		n, err := s.dispatcher.FindNode(snapshot, r.Node)
		if err != nil {
			return fmt.Errorf("%w. See 'cube node status'", err)
		}
		r.Node = n.ID
	}
	if j := snapshot.Job(name); j != nil && j.CheckDispatch(r) == nil { // The state machine reports the other faults.
		return checkChoices(snapshot, j, r)
	}
	return nil
}

// checkChoices refuses a node or a size with which the run would wait in vain, even in an empty cluster.
func checkChoices(snapshot *fsm.Snapshot, j *api.Job, r *api.DispatchRequest) error {
	quota, n := snapshot.Quota(j.RootNamespace()).Quota, snapshot.Node(r.Node)
	for _, t := range j.Tasks {
		size := r.Resources.ApplyTo(t).Reserved()
		allowed := api.Resources{ // Without a limit in the quota, the run's own size is allowed.
			CPU:    *cmp.Or(quota.CPU, &size.CPU),
			Memory: *cmp.Or(quota.Memory, &size.Memory),
			Disk:   size.Disk,
		}
		if what, wanted, limit := size.Shortfall(allowed); what != "" && r.Resources != (api.RunSize{}) {
			return api.Errorf(api.CodeInvalid, "the run's %[1]s (%[2]s) is above the whole quota of namespace %[3]s (%[4]s). Ask for less, or have an admin run 'cube namespace set %[3]s -%[1]s'", what, wanted, j.RootNamespace(), limit)
		}
		if n == nil {
			continue
		}
		if what, wanted, total := size.Shortfall(n.Resources); what != "" {
			return api.Errorf(api.CodeInvalid, "the run's %s (%s) is more than node %s has in all (%s). Ask for less, or choose another node", what, wanted, n.Name, total)
		}
		if !scheduler.Allows(j, t)(n) {
			return api.Errorf(api.CodeConflict, "node %s cannot run job %q. For the reason, run 'cube task explain %[2]s'", n.Name, j.Name)
		}
	}
	return nil
}

// JobOffers implements api.Runs.
func (s *Service) JobOffers(ctx context.Context, name string, q api.Query) (*api.Offers, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.Offers]{
		Keys: launcherKeys(name, fsm.WatchKey{Table: fsm.TableJobs}, fsm.WatchKey{Table: fsm.TableNodes},
			fsm.WatchKey{Table: fsm.TableAllocations}, fsm.WatchKey{Table: fsm.TableQuotas}),
		Get: func(*fsm.Snapshot) (*api.Offers, error) {
			return scheduling.OnServer(ctx, s.scheduling, nil,
				func(snapshot *fsm.Snapshot, o scheduler.Options) (*api.Offers, error) {
					if err := checkLauncher(snapshot, name); err != nil {
						return nil, err
					}
					out := offers(snapshot, snapshot.Job(name), o)
					q.Limit = cmp.Or(q.Limit, len(out.Nodes))
					out.Nodes = view.PageOf(out.Nodes, q)
					return out, nil
				})
		},
	})
}

func offers(snapshot *fsm.Snapshot, j *api.Job, o scheduler.Options) *api.Offers {
	out := &api.Offers{Nodes: scheduler.Offers(snapshot, j, o), Runs: api.MaxUnfinished}
	out.Size, _ = sizeOf(j)
	switch {
	case j.Stopped:
		out.Runs = 0
	case j.Parameterized != nil:
		out.Runs = cmp.Or(j.Parameterized.Parallel, out.Runs)
	case !j.Periodic.AllowsOverlap():
		out.Runs = 1
	}
	// A dispatch returns before its run is placed. The caller must not be offered the same room again meanwhile.
	quota, awaited := snapshot.Quota(j.RootNamespace()), map[string]api.Resources{}
	for _, stage := range []launch.Stage{launch.Queued, launch.Active} {
		for name := range snapshot.Launches().RunsInStage(j.Name, stage) {
			out.Runs = max(0, out.Runs-1)
			if placed, _, _ := snapshot.CurrentHealth(name); placed > 0 {
				continue
			}
			run := snapshot.Job(name)
			size, instances := sizeOf(run)
			quota.Used = quota.Used.Add(api.QuotaUsage{CPU: size.CPU, Memory: size.Memory, Instances: instances})
			if d := run.Dispatched; d != nil {
				awaited[d.Node] = awaited[d.Node].Add(size)
			}
		}
	}
	out.Quota = quota.Remaining()
	for i := range out.Nodes {
		n := &out.Nodes[i]
		n.Free = n.Free.Sub(awaited[n.NodeID]).Max(api.Resources{})
	}
	slices.SortFunc(out.Nodes, func(a, b api.Offer) int {
		return cmp.Or(cmp.Compare(b.Free.Memory, a.Free.Memory), cmp.Compare(a.Node, b.Node))
	})
	return out
}

// sizeOf returns what the instances of a run reserve when the most that are allowed run at once.
func sizeOf(j *api.Job) (size api.Resources, instances int64) {
	for _, t := range j.Tasks {
		each := t.Reserved()
		parallel := cmp.Or(t.Parallel, t.Count)
		n := int64(min(t.Count, parallel))
		size = size.Add(api.Resources{CPU: n * each.CPU, Memory: n * each.Memory, Disk: n * each.Disk})
		instances += n
	}
	return size, instances
}
