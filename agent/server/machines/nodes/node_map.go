package nodes

import (
	"cmp"
	"context"
	"slices"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// NodeMap implements api.Nodes.
func (s *Service) NodeMap(ctx context.Context, job string, q api.Query) (*api.NodeMap, api.ReadMeta, error) {
	keys := []fsm.WatchKey{{Table: fsm.TableNodes}, {Table: fsm.TableNodeAllocations}}
	if job != "" {
		if err := api.PermissionsFrom(ctx).RequireFor(api.CapRead, job); err != nil {
			return nil, api.ReadMeta{}, err
		}
		keys = append(keys, fsm.WatchKey{Table: fsm.TableJobs, Key: job})
	}
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.NodeMap]{
		Keys: replica.StaticKeys(keys...),
		Get:  func(snapshot *fsm.Snapshot) (*api.NodeMap, error) { return nodeMap(snapshot, job) },
	})
}

// nodeMap summarizes all nodes. It contains only replicated data, so that a blocking query notices every change.
func nodeMap(s *fsm.Snapshot, job string) (*api.NodeMap, error) {
	if job != "" && s.Job(job) == nil {
		return nil, view.JobNotFound(s, job)
	}
	var nodes []*api.Node
	named := map[string]int{}
	for n := range s.Nodes() {
		nodes = append(nodes, n)
		named[n.Name]++
	}
	slices.SortFunc(nodes, func(a, b *api.Node) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	count := len(nodes)
	m := &api.NodeMap{
		Name: make([]string, count), ID: make([]string, count), Datacenter: make([]string, count),
		Version: make([]string, count), State: make([]api.NodeState, count), Problem: make([]string, count),
		Total: api.NewResourceColumns(count), Held: api.NewResourceColumns(count), Instances: make([]int, count),
	}
	for i, n := range nodes {
		m.Name[i] = n.Name
		if named[n.Name] > 1 {
			m.ID[i] = n.ID
		}
		m.Datacenter[i] = n.Datacenter
		m.Version[i] = n.Version
		m.State[i] = n.State()
		if problems := wording.NodeProblems(n, wording.NodeFacts{}); len(problems) > 0 {
			m.Problem[i] = problems[0]
		}
		held, live, _ := s.NodeHeld(n.ID)
		m.Total.Set(i, n.Resources)
		m.Held.Set(i, held)
		m.Instances[i] = live
	}
	if job != "" {
		m.JobInstances = instancesPerNode(s, job, nodes)
	}
	return m, nil
}

// instancesPerNode returns the number of the job's non-terminal instances on each node.
func instancesPerNode(s *fsm.Snapshot, job string, nodes []*api.Node) []int {
	byID := map[string]int{}
	for row := range s.JobRows(job) {
		if row.Live() {
			byID[row.Node]++
		}
	}
	counts := make([]int, len(nodes))
	for i, n := range nodes {
		counts[i] = byID[n.ID]
	}
	return counts
}
