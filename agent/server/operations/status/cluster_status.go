package status

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/rest"
	"cube/api/wording"
	"cube/fsm"
)

// statusTimeout is the timeout for querying another server's health. It is short because the request is
// interactive, and a server that slow is unhealthy anyway.
const statusTimeout = time.Second

// statusRefresh is the maximum time that a cluster status query can block. See api.StatusReader.
const statusRefresh = 2 * time.Second

// ClusterStatus implements api.StatusReader. It queries the health of every server.
func (s *Service) ClusterStatus(ctx context.Context, q api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	out, snapshot, meta, err := s.summary(ctx, q)
	if err != nil {
		return nil, meta, err
	}
	all, err := s.listProblems(ctx, snapshot, out, s.routineFindings(ctx))
	if err != nil {
		return nil, meta, err
	}
	out.Nodes = countNodes(snapshot, all)
	out.Problems, out.MoreProblems = shorten(all)
	if out.Leader == "" {
		api.MarkUnknown(out)
	}
	return out, meta, nil
}

// summary returns the status without the problems and what follows from them, and the state that it describes.
func (s *Service) summary(ctx context.Context, q api.Query) (*api.ClusterStatus, *fsm.Snapshot, api.ReadMeta, error) {
	snapshot, meta, err := s.readState(ctx, q)
	if err != nil {
		return nil, nil, api.ReadMeta{}, err
	}
	var loads map[string]api.NodeLoad
	if l := s.replica.Leadership(); l != nil {
		loads = s.dispatcher.Directory(l).Loads(time.Now())
	}
	p := api.PermissionsFrom(ctx)
	out := clusterStatus(p, snapshot, loads)
	out.Refused = s.dispatcher.ForeignClients(out.Cluster)
	out.Backups = s.cfg.Backups(ctx)
	s.addServers(ctx, out)
	if out.Leader == "" {
		return out, snapshot, meta, nil
	}
	loss, err := s.checkNodeLoss(ctx, snapshot, isLarge(snapshot), s.scheduling.Options(loads))
	if err != nil {
		return nil, nil, api.ReadMeta{}, err
	}
	out.NodeLossCheck = filterNodeLoss(p, loss.check)
	out.NodeLossCheck.Summary = wording.NodeLossCheck(out.NodeLossCheck)
	out.IfMachineDies = forecastLosses(p, snapshot, out, loss.outages, s.nodeOf, &s.cfg, s.replica.Time())
	return out, snapshot, meta, nil
}

// readState returns the state. A blocking query waits for any change, but no longer than statusRefresh.
func (s *Service) readState(ctx context.Context, q api.Query) (*fsm.Snapshot, api.ReadMeta, error) {
	if q.Wait == 0 || q.Wait > statusRefresh {
		q.Wait = statusRefresh
	}
	return replica.Read(ctx, s.replica, q, replica.Lookup[*fsm.Snapshot]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableAny}),
		Get:  func(snapshot *fsm.Snapshot) (*fsm.Snapshot, error) { return snapshot, nil },
	})
}

// addServers fills in the leader, the servers and the counts of voters. out.Index must be set.
func (s *Service) addServers(ctx context.Context, out *api.ClusterStatus) {
	leader, _, _ := s.replica.LeaderInfo()
	out.Leader = leader.Name
	out.Servers = s.serverStatuses(ctx, leader.ID)
	if l := s.replica.Leadership(); l != nil {
		keepLowDisks(out.Servers, s.tracker.Get(l).servers.Load().Servers)
	}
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
	out.Leases = len(s.replica.Snapshot().Leases())
}

// keepLowDisks copies the last known LowDisk to each unhealthy server that reports none. A full disk may be the reason
// why the server no longer answers.
func keepLowDisks(servers, before []api.ServerStatus) {
	for i, s := range servers {
		if s.Healthy || s.LowDisk.Level != "" {
			continue
		}
		if at := slices.IndexFunc(before, func(b api.ServerStatus) bool { return b.ID == s.ID }); at >= 0 {
			servers[i].LowDisk = before[at].LowDisk
		}
	}
}

// serverStatuses queries the health of all servers concurrently.
func (s *Service) serverStatuses(ctx context.Context, leader string) []api.ServerStatus {
	peers := s.replica.Servers()
	out := make([]api.ServerStatus, len(peers))
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var all sync.WaitGroup
	for i, peer := range peers {
		id := string(peer.ID)
		status := &out[i]
		*status = api.ServerStatus{ID: id, Name: s.replica.ServerName(id), Address: string(peer.Address),
			Voter: peer.Suffrage == raft.Voter, Leader: id == leader}
		all.Go(func() {
			getHealth := s.membership.Health
			if id != s.replica.ID() {
				getHealth = rest.NewTransportClient(s.peers.Transport(id)).Health
			}
			h, err := getHealth(ctx)
			if err != nil {
				status.Trouble = serverTrouble(err, status.Address)
			} else {
				status.Healthy = h.Leader != ""
				status.Index = h.Index
				status.Version = h.Version
				status.LowDisk = h.LowDisk
			}
			if id == s.replica.ID() { // Its full disk may be why there is no leader.
				status.LowDisk = s.replica.LowDisk()
			}
		})
	}
	all.Wait()
	slices.SortStableFunc(out, func(a, b api.ServerStatus) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// serverTrouble describes why a server's health check failed. It returns "" if the server only lacks a leader.
func serverTrouble(err error, address string) string {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return "no response within " + statusTimeout.String()
	case api.CodeOf(err) == api.CodeNoLeader: // The server is reachable but unhealthy.
		return ""
	case api.CodeOf(err) == api.CodeUnavailable:
		return "cannot connect to " + address // The original error has CLI-specific hints.
	}
	return err.Error()
}

// clusterStatus summarizes the cluster's capacity and jobs without looking at individual instances.
func clusterStatus(p *api.Permissions, s *fsm.Snapshot, loads map[string]api.NodeLoad) *api.ClusterStatus {
	out := &api.ClusterStatus{Cluster: s.ClusterID(), Index: s.Index()}
	devices := map[string]*api.DeviceFill{}
	for n, held := range s.Nodes() {
		if n.Ready() { // An unhealthy node counts, because it may be the one with the full disk.
			addLoad(out, loads[n.ID])
		}
		if n.Ready() && !n.Unhealthy() {
			out.Capacity.Held, out.Capacity.Total = out.Capacity.Held.Add(held), out.Capacity.Total.Add(n.Resources)
			if len(n.Devices) > 0 {
				addDevices(devices, s.NodeDevices(n.ID))
			}
		}
	}
	for _, d := range devices {
		out.Devices = append(out.Devices, *d)
	}
	slices.SortStableFunc(out.Devices, func(a, b api.DeviceFill) int { return cmp.Compare(a.Type, b.Type) })
	counters := jobCounters(&out.Jobs)
	for j := range s.Jobs() {
		if !p.Sees(j.Name) || j.OneOff != nil { // A failed release step counts as its parent's failure.
			continue
		}
		summary := s.Summary(j.Name)
		parent := s.Job(j.Parent)
		periodicRun := parent != nil && parent.Periodic != nil
		if periodicRun && summary.Finished() {
			continue // It is history. The parent's status says whether the latest run has failed.
		}
		counter := cmp.Or(counters[summary.Status], &out.Jobs.Pending)
		*counter++
		out.Jobs.Total++
		addPhases(&out.Phases, &summary.Counts)
	}
	return out
}

func addLoad(out *api.ClusterStatus, load api.NodeLoad) {
	if load.MemoryTotal == 0 {
		return // not measured yet
	}
	if out.Used == nil {
		out.Used, out.UsedOf = &api.MachineLoad{}, &api.MachineLoad{}
	}
	out.Used.CPU += load.CPU
	out.Used.Memory += load.Memory
	out.Used.Disk += load.Disk
	out.UsedOf.Disk += load.DiskTotal
	out.UsedOf.CPU += load.CPUTotal
	out.UsedOf.Memory += load.MemoryTotal
}

// countNodes takes the nodes that are down or disconnected from the whole list of problems, so that both agree.
func countNodes(s *fsm.Snapshot, problems []api.Problem) (c api.NodeCounts) {
	listed := map[[2]string]bool{} // by node ID and kind
	for _, p := range problems {
		listed[[2]string{p.NodeID, p.Kind}] = true
		for _, effect := range p.Consequences {
			listed[[2]string{effect.NodeID, effect.Kind}] = true
		}
	}
	for n := range s.Nodes() {
		c.Total++
		switch {
		case listed[[2]string{n.ID, api.KindNodeDown}]:
			c.Down++
		case n.Unhealthy():
			c.Unhealthy++
		case n.Status == api.NodeInitializing:
			c.Initializing++
		case n.Ready():
			c.Ready++
		default:
			c.Ineligible++
		}
		if listed[[2]string{n.ID, api.KindNodeDisconnected}] && !n.Unhealthy() {
			c.Disconnected++
		}
	}
	return c
}

func addDevices(to map[string]*api.DeviceFill, uses []api.DeviceUse) {
	for _, u := range uses {
		if u.Gone {
			continue
		}
		if to[u.Type] == nil {
			to[u.Type] = &api.DeviceFill{Type: u.Type}
		}
		to[u.Type].Held += u.Held
		to[u.Type].Total += api.WholeDevice
	}
}

// jobCounters returns the counter for each status of a job. The others count as pending.
func jobCounters(c *api.JobCounts) map[string]*int {
	return map[string]*int{
		api.JobRunning:       &c.Running,
		api.JobUpdating:      &c.Updating,
		api.JobUpdatePaused:  &c.Updating,
		api.JobUpdateStuck:   &c.UpdateStuck,
		api.JobUpdateFailed:  &c.UpdateFailed,
		api.JobDegraded:      &c.Degraded,
		api.JobStarting:      &c.Starting,
		api.JobUnhealthy:     &c.Unhealthy,
		api.JobFailed:        &c.Failed,
		api.JobLastRunFailed: &c.Failed,
		api.JobBlocked:       &c.Failed,
		api.JobComplete:      &c.Complete,
		api.JobStopping:      &c.Stopped,
		api.JobDead:          &c.Stopped,
		api.JobWaiting:       &c.Waiting,
	}
}

func addPhases(to, from *api.PhaseCounts) {
	to.Queued += from.Queued
	to.Pending += from.Pending
	to.Preparing += from.Preparing
	to.Running += from.Running
	to.Complete += from.Complete
	to.Failed += from.Failed
	to.Lost += from.Lost
	to.Unknown += from.Unknown
}
