package status

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/protocol/address"
)

const (
	// maxListedMachines is the size up to which a cluster has all of its machines in the forecast.
	maxListedMachines = 9
	// worstMachines is how many a larger cluster has there.
	worstMachines = 3
)

// lossForecast works out, for one caller, what would happen if a machine died.
type lossForecast struct {
	*fsm.Snapshot
	reader  *api.Permissions
	status  *api.ClusterStatus
	now     time.Time
	cfg     *Config
	outages map[string][]outage  // by node ID
	awaited map[string][]string  // by node ID: the jobs whose instances would wait for it
	edges   map[string]*api.Node // by ID: those that work; empty if the caller sees no site
}

// forecastLosses returns the value of api.ClusterStatus.IfMachineDies. status must be complete otherwise. nodeOf is
// Service.nodeOf.
func forecastLosses(reader *api.Permissions, s *fsm.Snapshot, status *api.ClusterStatus, outages map[string][]outage,
	nodeOf func(*fsm.Snapshot, *api.ServerStatus) string, cfg *Config, now time.Time) *api.LossForecast {
	f := &lossForecast{Snapshot: s, reader: reader, status: status, now: now, cfg: cfg, outages: outages,
		awaited: awaitedNodes(reader, s), edges: workingEdges(reader, s)}
	all := f.machines(nodeOf)
	for _, m := range all {
		m.Alone = len(all) == 1
		f.addOutcome(m)
	}

	out := &api.LossForecast{Machines: []api.MachineLoss{}}
	if len(all) > maxListedMachines {
		all, out.Others = pickWorst(all)
		out.Summary = wording.OtherLosses(out.Others, status.NodeLossCheck)
	}
	slices.SortStableFunc(all, func(a, b *api.MachineLoss) int { return cmp.Compare(a.Name, b.Name) })
	for _, m := range all {
		f.addDetails(m)
		m.Lines = wording.MachineLoss(m, f.now)
		out.Machines = append(out.Machines, *m)
	}
	return out
}

// awaitedNodes returns the nodes that have data or locks of the jobs that the caller sees.
func awaitedNodes(reader *api.Permissions, s *fsm.Snapshot) map[string][]string {
	awaited := map[string][]string{}
	add := func(node, job string) {
		if j := s.Job(job); j != nil && !j.Stopped && reader.Sees(job) && !slices.Contains(awaited[node], job) {
			awaited[node] = append(awaited[node], job)
		}
	}
	for _, b := range s.AllVolumeBindings() {
		if !b.Use.Unused {
			add(b.NodeID, b.Job)
		}
	}
	for _, b := range s.AllHostBindings() {
		if !b.Unused {
			add(b.NodeID, b.Job)
		}
	}
	for _, l := range s.WriteLocks() {
		add(l.NodeID, l.Job)
	}
	return awaited
}

func workingEdges(reader *api.Permissions, s *fsm.Snapshot) map[string]*api.Node {
	seesSite := false
	for j := range s.RoutedJobs() {
		seesSite = reader.Sees(j.Name)
		if seesSite {
			break
		}
	}
	edges := map[string]*api.Node{}
	for _, n := range s.Edges() {
		if seesSite && n.PublicEdge() && n.Status != api.NodeDown {
			edges[n.ID] = n
		}
	}
	return edges
}

// machines returns the nodes and servers that work, with what their loss means for the servers.
func (f *lossForecast) machines(nodeOf func(*fsm.Snapshot, *api.ServerStatus) string) (all []*api.MachineLoss) {
	for n := range f.Nodes() {
		if n.Status != api.NodeDown {
			all = append(all, &api.MachineLoss{Name: n.Name, NodeID: n.ID})
		}
	}
	for _, server := range f.status.Servers {
		if !server.Healthy {
			continue
		}
		node := nodeOf(f.Snapshot, &server)
		i := slices.IndexFunc(all, func(m *api.MachineLoss) bool { return runsOn(&server, node, m.NodeID, m.Name) })
		if i < 0 {
			i = len(all)
			all = append(all, &api.MachineLoss{Name: server.Name})
		}
		m := all[i]
		m.Servers = serverLoss(f.Snapshot, f.status, server)
		m.Freezes = m.Servers != "" && len(f.Leases()) > len(f.LeasesOn(m.NodeID))
	}
	return all
}

// runsOn reports whether a server dies with a node. own is the result of Service.nodeOf.
func runsOn(server *api.ServerStatus, own, nodeID, nodeName string) bool {
	if own != "" {
		return own == nodeID
	}
	return nodeID != "" && nodeName == server.Name
}

// ServerLoss returns what would happen to the servers if the machines of the given nodes died.
func (s *Service) ServerLoss(ctx context.Context, nodes []*api.Node) api.ServerLoss {
	snapshot := s.replica.Snapshot()
	status := &api.ClusterStatus{Backups: s.cfg.Backups(ctx)}
	s.addServers(ctx, status)
	var lost []api.ServerStatus
	for _, server := range status.Servers {
		own := s.nodeOf(snapshot, &server)
		if slices.ContainsFunc(nodes, func(n *api.Node) bool { return runsOn(&server, own, n.ID, n.Name) }) {
			lost = append(lost, server)
		}
	}
	return serverLoss(snapshot, status, lost...)
}

// serverLoss is the one answer to what the loss of some servers means. status needs its servers and backups.
func serverLoss(s *fsm.Snapshot, status *api.ClusterStatus, lost ...api.ServerStatus) api.ServerLoss {
	votes := 0
	for _, server := range lost {
		if server.Voter && server.Healthy {
			votes++
		}
	}
	if votes <= status.Spare {
		return ""
	}
	if votes < status.Voters {
		return api.ServersMinority
	}
	loss := api.ServersGone
	for _, store := range s.Settings().Backups {
		isEmpty := func(t api.BackupTarget) bool { return t.To == store.To && t.LastVerified.IsZero() && !t.Unknown }
		if slices.ContainsFunc(status.Backups, isEmpty) {
			continue
		}
		host := hostOfStore(store.To)
		hasStore := func(server api.ServerStatus) bool { return host == address.Of(server.Address).String() }
		if host != "" && !slices.ContainsFunc(lost, hasStore) {
			return api.ServersRestore
		}
		loss = api.ServersAtRisk
	}
	return loss
}

// hostOfStore returns the host of a bucket. It returns "" for a store that the leader finds on its own machine.
func hostOfStore(to string) string {
	bucket, err := url.Parse(to)
	if err != nil || bucket.Hostname() == "localhost" || address.Of(bucket.Hostname()).IsLoopback() {
		return ""
	}
	return bucket.Hostname()
}

// addOutcome adds what it takes to compare the machine with others. It runs for each machine, so it must be cheap.
func (f *lossForecast) addOutcome(m *api.MachineLoss) {
	if n := f.edges[m.NodeID]; n != nil {
		switch {
		case len(f.edges) == 1:
			m.Edge = api.EdgeLossOnly
		case len(n.EdgeRecords) > 0 && m.Servers == "" && f.cfg.ManagesVisitors(n):
			m.Edge = api.EdgeLossManaged
		default:
			m.Edge = api.EdgeLossByHand
		}
	}
	m.Outcome = api.LossHarmless
	losesVisitors := m.Edge == api.EdgeLossOnly || m.Edge == api.EdgeLossByHand
	for _, job := range f.awaited[m.NodeID] {
		if forecast := f.failover(m, job); forecast != nil {
			m.Failover = append(m.Failover, *forecast)
			m.Outcome = api.LossFailover
		}
	}
	if f.awaitsPerson(m) || m.Servers != "" || losesVisitors {
		m.Outcome = api.LossCommand
	}
	for _, o := range f.outages[m.NodeID] {
		if outcome := outcomeOf(m, o); f.reader.Sees(o.owner) && outcome.Rank() > m.Outcome.Rank() {
			m.Outcome = outcome
		}
	}
}

// failover returns nil if it is out of the question, because the servers would be gone too.
func (f *lossForecast) failover(m *api.MachineLoss, job string) *api.FailoverForecast {
	if m.Alone || m.Servers != "" {
		return nil
	}
	return failoverOf(f.cfg.Failover, f.Snapshot, m.NodeID, job, f.outages[m.NodeID], f.now)
}

func (f *lossForecast) awaitsPerson(m *api.MachineLoss) bool {
	return slices.ContainsFunc(f.awaited[m.NodeID], func(job string) bool { return !m.FailsOver(job) })
}

func outcomeOf(m *api.MachineLoss, o outage) api.LossOutcome {
	if m.Switches(o.Job, o.Task) || (o.Outcome == api.LossCommand && m.FailsOver(o.Job)) {
		return api.LossFailover
	}
	return o.Outcome
}

// pickWorst returns the machines whose loss is worst, and counts the others.
func pickWorst(all []*api.MachineLoss) (worst []*api.MachineLoss, others map[api.LossOutcome]int) {
	others = map[api.LossOutcome]int{}
	for _, m := range all {
		others[m.Outcome]++
		if m.Outcome != api.LossHarmless {
			worst = append(worst, m)
		}
	}
	slices.SortStableFunc(worst, func(a, b *api.MachineLoss) int {
		withServersFirst := cmp.Compare(b.Servers, a.Servers)
		return cmp.Or(withServersFirst, b.Outcome.Rank()-a.Outcome.Rank(), cmp.Compare(a.Name, b.Name))
	})
	worst = worst[:min(len(worst), worstMachines)]
	for _, m := range worst {
		others[m.Outcome]--
	}
	return worst, others
}

func (f *lossForecast) addDetails(m *api.MachineLoss) {
	n := f.Node(m.NodeID)
	if n == nil {
		return
	}
	for _, o := range f.outages[n.ID] {
		if !f.reader.Sees(o.owner) || len(m.Outages) == api.MaxOutages {
			continue
		}
		o.Outcome = outcomeOf(m, o)
		if !f.reader.Sees(o.Job) {
			o.Outage = api.Outage{Site: o.Site, Guess: o.Guess, Outcome: o.Outcome}
		}
		m.Outages = append(m.Outages, o.Outage)
	}
	slices.SortStableFunc(m.Outages, func(a, b api.Outage) int { return b.Outcome.Rank() - a.Outcome.Rank() })
	isStuck := func(o api.Outage) bool { return o.Outcome == api.LossStuck }
	for _, l := range f.status.NodeLossCheck.Critical {
		i := slices.IndexFunc(l.Causes, api.LossCause.NeedsNode)
		if l.ID == n.ID && i >= 0 && !slices.ContainsFunc(m.Outages, isStuck) {
			l.Instance = l.Causes[i].Instance // The first cause may be hidden from the caller.
			l.Lacks = l.Causes[i].Lacks
			m.Unplaced = &l
		}
	}
	m.Data = slices.DeleteFunc(f.dataOn(n), func(d api.DataAtRisk) bool { return m.HasStandby(d.Volume) })
	needsCommand := func(o api.Outage) bool { return o.Outcome == api.LossCommand }
	if f.awaitsPerson(m) || slices.ContainsFunc(m.Outages, needsCommand) {
		m.Recover = api.RecoverCommand(f.nameOrID(n))
	}
}

// nameOrID returns what selects a node in a command.
func (f *lossForecast) nameOrID(n *api.Node) string {
	for other := range f.Nodes() {
		if other.Name == n.Name && other.ID != n.ID {
			return fmt.Sprintf("%.8s", n.ID)
		}
	}
	return n.Name
}

// dataOn returns the data that jobs have on a node, or had there.
func (f *lossForecast) dataOn(n *api.Node) (all []api.DataAtRisk) {
	for _, v := range n.Volumes {
		d := f.VolumeData(n.ID, v.Name)
		staysEmpty := v.Empty && d.Unused // One that is in use may have got files since its node last looked.
		if d.Job == "" || staysEmpty || !f.reader.Sees(d.Job) {
			continue
		}
		all = append(all, f.riskOf(n, &d))
	}
	for _, b := range f.HostBindingsOn(n.ID) {
		listed := slices.ContainsFunc(all, func(d api.DataAtRisk) bool { return d.Volume == b.Source })
		if !b.Unused && !listed && f.reader.Sees(b.Job) {
			all = append(all, api.DataAtRisk{Volume: b.Source, Instance: b.Instance()})
		}
	}
	return all
}

func (f *lossForecast) riskOf(n *api.Node, d *api.VolumeData) api.DataAtRisk {
	risk := api.DataAtRisk{Volume: d.Volume, Instance: d.Instance,
		Rehearsals: view.FilterRehearsals(f.reader, d.Rehearsals)}
	stores := slices.DeleteFunc(slices.Clone(d.Backups),
		func(b api.VolumeBackupStatus) bool { return f.mayHaveStore(n, b.To) })
	if api.LastGoodBackup(stores) == nil {
		stores = d.Backups
		risk.StoreAtRisk = api.LastGoodBackup(stores) != nil
	}
	risk.Off = api.BackupsAreOff(d.Backups)
	risk.AtMost = api.WritesAtRisk(stores, f.now)
	if good := api.LastGoodBackup(stores); good != nil {
		risk.Dump = good.Dump
	}
	return risk
}

// mayHaveStore reports whether a store may be lost with a node. Cube can't tell where a directory is mounted from, but
// several servers have to share it. A bucket is known by its address, which may be one of the cluster's own sites.
func (f *lossForecast) mayHaveStore(n *api.Node, to string) bool {
	host := hostOfStore(to)
	if host == "" {
		return len(f.status.Servers) == 1 && f.status.Servers[0].Name == n.Name
	}
	if host == n.Address || host == n.ExternalAddress() || slices.Contains(n.PublicAddresses(), address.Of(host)) {
		return true
	}
	return slices.ContainsFunc(f.outages[n.ID], func(o outage) bool {
		site, _, _ := strings.Cut(o.Site, "/")
		return site == host && !o.Guess && o.Outcome == api.LossCommand
	})
}
