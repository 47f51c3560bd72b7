package server

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// statusTimeout is the timeout for querying another server's health. It is short because the request is
// interactive, and a server that slow is unhealthy anyway.
const statusTimeout = time.Second

// statusRefresh is the maximum time that a cluster status query can block. See api.Operator.
const statusRefresh = 2 * time.Second

// ClusterStatus implements api.Operator. It queries the health of every server.
func (s *Server) ClusterStatus(ctx context.Context, q api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	out, meta, err := s.statusWithAllProblems(ctx, q)
	if err == nil {
		keepWorstProblems(out)
	}
	return out, meta, err
}

func (s *Server) statusWithAllProblems(ctx context.Context, q api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	q.Wait = min(cmp.Or(q.Wait, statusRefresh), statusRefresh)
	out, meta, err := read(ctx, s, q, lookup[*api.ClusterStatus]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableAny}),
		get: func(snapshot *fsm.Snapshot) (*api.ClusterStatus, error) {
			var connected func(string) bool
			var loads map[string]api.NodeLoad
			if t := s.leadership.Load(); t != nil {
				connected = func(node string) bool { return t.directory.Contact(node, time.Now()).Connected }
				loads = t.directory.Loads(time.Now())
			}
			out := clusterStatus(api.PermissionsFrom(ctx), snapshot, connected, loads)
			return out, s.addFindings(ctx, out, snapshot, options(s.cfg.Policy, loads, s.proposer.clock.now()))
		},
	})
	if err != nil {
		return nil, api.ReadMeta{}, err
	}
	leader, _, _ := s.LeaderInfo()
	out.Leader = leader.Name
	out.Refused = s.refused.list(out.Cluster, time.Now())
	out.Servers = s.serverStatuses(ctx, leader.ID)
	for i := range out.Servers {
		status := &out.Servers[i]
		if status.Index < out.Index && status.Index > 0 {
			status.Behind = out.Index - status.Index
		}
		if status.Voter {
			out.Voters++
			if status.Healthy {
				out.Healthy++
			}
		}
	}
	out.Spare = max(0, out.Healthy-out.Voters/2-1)
	out.Problems = append(out.Problems, wording.ServerProblems(out)...)
	s.addBackups(ctx, out)
	s.addNotifyProblems(ctx, out)
	return out, meta, nil
}

// serverStatuses queries the health of all servers concurrently.
func (s *Server) serverStatuses(ctx context.Context, leader string) []api.ServerStatus {
	peers := s.node.Servers()
	out := make([]api.ServerStatus, len(peers))
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var all sync.WaitGroup
	for i, peer := range peers {
		id := string(peer.ID)
		status := &out[i]
		*status = api.ServerStatus{ID: id, Name: s.serverName(id), Address: string(peer.Address),
			Voter: peer.Suffrage == raft.Voter, Leader: id == leader}
		all.Go(func() {
			getHealth := s.Health
			if id != s.cfg.ID {
				getHealth = s.cfg.NewCluster(s.Transport(id)).Health
			}
			h, err := getHealth(ctx)
			switch {
			case errors.Is(err, context.DeadlineExceeded):
				status.Trouble = "no response within " + statusTimeout.String()
			case api.CodeOf(err) == api.CodeNoLeader: // The server is reachable but unhealthy.
			case api.CodeOf(err) == api.CodeUnavailable:
				status.Trouble = "cannot connect to " + status.Address // The original error has CLI-specific hints.
			case err != nil:
				status.Trouble = err.Error()
			default:
				status.Healthy = h.Leader != ""
				status.Index = h.Index
				status.Version = h.Version
			}
		})
	}
	all.Wait()
	slices.SortStableFunc(out, func(a, b api.ServerStatus) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return out
}
