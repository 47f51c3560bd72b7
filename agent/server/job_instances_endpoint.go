package server

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/fsm"
)

// readJob is like read, for a query about one job and its instances.
func readJob[T any](ctx context.Context, s *Server, name string, q api.Query,
	get func(*fsm.Snapshot, *api.Job) (T, error)) (T, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[T]{
		keys: jobStatusKeys(name),
		get: func(snapshot *fsm.Snapshot) (none T, _ error) {
			job := snapshot.Job(name)
			if job == nil {
				return none, jobNotFound(name)
			}
			return get(snapshot, job)
		},
	})
}

// jobStatusKeys watches everything that the status of the named job depends on.
func jobStatusKeys(name string) func(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	own := jobKeys(name, fsm.TableJobs, fsm.TableJobAllocations, fsm.TableJobEvaluations, fsm.TableDeployments)
	return func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
		if j := snapshot.Job(name); j != nil && j.Launches() {
			return anyJobKeys(), nil // There is no watch key for a job's child jobs.
		}
		return own(snapshot)
	}
}

// JobInstances implements api.JobBrowser.
func (s *Server) JobInstances(ctx context.Context, name string, f api.InstanceFilter,
	q api.Query) (*api.InstancePage, api.ReadMeta, error) {
	return readJob(ctx, s, name, q, func(snapshot *fsm.Snapshot, job *api.Job) (*api.InstancePage, error) {
		matches, states := selectInstances(snapshot, job, f)
		page := &api.InstancePage{Instances: []api.Instance{}, Total: len(matches), States: states}
		for _, e := range pageOf(matches, q) {
			page.Instances = append(page.Instances, instanceView(snapshot, name, e))
		}
		return page, nil
	})
}

// JobLanes implements api.JobBrowser.
func (s *Server) JobLanes(ctx context.Context, name string, f api.InstanceFilter,
	q api.Query) (*api.LanePage, api.ReadMeta, error) {
	return readJob(ctx, s, name, q, func(snapshot *fsm.Snapshot, job *api.Job) (*api.LanePage, error) {
		matches, _ := selectInstances(snapshot, job, f)
		matches = slices.DeleteFunc(matches, func(e instance) bool { return !e.current })
		shown := pageOf(matches, q)
		page := &api.LanePage{Lanes: make([]api.Lane, len(shown)), Total: len(matches)}
		lanes := map[instance]*api.Lane{}
		for i, e := range shown {
			page.Lanes[i] = api.Lane{Name: api.InstanceName(name, e.task, e.slot), Task: e.task, Slot: int(e.slot),
				State: e.state, Instances: []api.LaneInstance{}}
			lanes[instance{task: e.task, slot: e.slot}] = &page.Lanes[i]
		}
		for row := range snapshot.JobAllRows(name) {
			lane := lanes[instance{task: row.Task, slot: row.Slot}]
			if lane == nil {
				continue
			}
			a, _ := allocationView(snapshot, row.ID)
			l := api.LaneInstance{ID: a.ID, Node: snapshot.NodeName(row.Node), Version: row.Version, State: row.State(),
				Restarts: a.Restarts, Message: cmp.Or(a.Note(), a.DesiredReason), From: a.CreatedAt}
			if !row.Live() {
				l.Until = a.ModifiedAt
			}
			lane.Instances = append(lane.Instances, l)
		}
		return page, nil
	})
}

// selectInstances returns the instances that match f, in the order that f specifies. The counts by state ignore
// f.State.
func selectInstances(snapshot *fsm.Snapshot, job *api.Job,
	f api.InstanceFilter) ([]instance, map[api.InstanceState]int) {
	nodes := nodesNamed(snapshot, f.Node)
	counts := map[api.InstanceState]int{}
	var matches []instance
	for e := range jobInstances(snapshot, job) {
		if f.Task != "" && e.task != f.Task || f.Slot != nil && int(e.slot) != *f.Slot ||
			nodes != nil && !nodes[e.node] {
			continue
		}
		counts[e.state]++
		if f.State == "" || e.state == f.State {
			matches = append(matches, e)
		}
	}
	slices.SortStableFunc(matches, func(a, b instance) int { return strings.Compare(a.task, b.task) })
	if f.Sort == api.SortName {
		return matches, counts
	}
	// There are few states, so making one pass per state is faster than sorting.
	worstFirst := make([]instance, 0, len(matches))
	for _, state := range api.InstanceStates() {
		for i := 0; i < len(matches) && counts[state] > 0; i++ {
			if matches[i].state == state {
				worstFirst = append(worstFirst, matches[i])
			}
		}
	}
	return worstFirst, counts
}

// nodesNamed returns the IDs of the nodes with the given name. If there is no exact match, it falls back to a substring
// match. It returns nil if the name is empty.
func nodesNamed(snapshot *fsm.Snapshot, name string) map[string]bool {
	if name == "" {
		return nil
	}
	exact, partial := map[string]bool{}, map[string]bool{}
	for n := range snapshot.Nodes() {
		if n.Name == name {
			exact[n.ID] = true
		} else if strings.Contains(n.Name, name) {
			partial[n.ID] = true
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return partial
}

func instanceView(snapshot *fsm.Snapshot, job string, e instance) api.Instance {
	v := api.Instance{Name: api.InstanceName(job, e.task, e.slot), Task: e.task, Slot: int(e.slot), State: e.state}
	a, ok := allocationView(snapshot, e.id)
	if !ok {
		return v
	}
	v.ID = a.ID
	v.Node = snapshot.NodeName(e.node)
	v.Version = a.JobVersion
	v.Restarts = a.Restarts
	v.Message = a.Note()
	v.Reserved = a.Resources
	v.CreatedAt = a.CreatedAt
	if !a.Phase.Terminal() {
		for _, p := range a.Ports {
			v.Addresses = append(v.Addresses, net.JoinHostPort(a.NodeAddress, strconv.Itoa(p.Host)))
		}
	}
	return v
}
