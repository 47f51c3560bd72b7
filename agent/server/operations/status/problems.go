package status

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/view"
	"cube/agent/server/machines/nodes"
	"cube/agent/server/workloads/jobs"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/share"
	"cube/scheduler"
)

// listProblems returns the cluster's list of problems, as the caller in ctx may see it. Every screen, the webhooks and
// the metric show this list. servers has what addServers sets, and findings come from the doctor's checks.
func (s *Service) listProblems(ctx context.Context, snapshot *fsm.Snapshot, servers *api.ClusterStatus,
	findings []api.Problem) ([]api.Problem, error) {
	ofJobs, err := s.jobProblems(ctx, snapshot, isLarge(snapshot))
	if err != nil {
		return nil, err
	}
	return s.arrange(ctx, snapshot, s.collect(ctx, snapshot, servers, slices.Concat(ofJobs, findings))), nil
}

// collect adds the problems that are cheap to find to the known ones, and gives each a unique ID.
func (s *Service) collect(ctx context.Context, snapshot *fsm.Snapshot, servers *api.ClusterStatus,
	known []api.Problem) []api.Problem {
	p, now := api.PermissionsFrom(ctx), s.replica.Time()
	bindings := snapshot.AllVolumeBindings()
	all := slices.Concat(s.serverProblems(snapshot, servers), s.nodeProblems(snapshot, now), known,
		view.CopyProblems(p, snapshot, func(*api.NodeVolume) bool { return true }),
		view.StartedEmptyProblems(p, snapshot, now), view.OutageProblems(p, snapshot, bindings),
		view.WriteLockProblems(p, snapshot), view.BackupProblems(p, snapshot, bindings, now),
		s.failoverProblems(ctx, snapshot, bindings, now))
	all = slices.DeleteFunc(all, func(x api.Problem) bool {
		return x.Namespace() != "" && !p.Allows(api.CapRead, x.Namespace())
	})
	for _, r := range s.cfg.Reporters {
		all = r.AddProblems(ctx, all)
	}
	seen := map[string]int{}
	for i := range all {
		x := &all[i]
		defaultID := x.Kind + "/" + x.Name + "/" + cmp.Or(x.Task, x.NodeID)
		x.ID = cmp.Or(x.ID, strings.TrimRight(defaultID, "/"))
		seen[x.ID]++
		if n := seen[x.ID]; n > 1 {
			x.ID += fmt.Sprint("/", n)
		}
	}
	return all
}

// arrange dates the problems, puts consequences beneath their causes, and sorts the result. It modifies all.
func (s *Service) arrange(ctx context.Context, snapshot *fsm.Snapshot, all []api.Problem) []api.Problem {
	now, l := s.replica.Time(), s.replica.Leadership()
	for i := range all {
		p := &all[i]
		if l != nil {
			p.Since = cmp.Or(s.tracker.Get(l).since(p.ID), now.UTC())
		} else if r := snapshot.ProblemRecord("", p.ID); r != nil {
			p.Since = r.Since
		}
		p.Planned = isPlanned(snapshot, p, now)
		isAway := p.Kind == api.KindNodeDown || p.Kind == api.KindNodeDisconnected
		if isAway && p.Planned && snapshot.Node(p.NodeID).AwaitsReboot() {
			p.Hint = wording.AwaitReboot
		}
	}
	list := groupByCause(api.PermissionsFrom(ctx), snapshot, all)
	slices.SortStableFunc(list, func(a, b api.Problem) int { return compareUrgency(&a, &b) })
	return list
}

// compareUrgency puts the sites that are down first, then errors, and machines before jobs. Only the lack of a leader
// comes earlier, because the rest is then out of date, and its advice can't be followed.
func compareUrgency(a, b *api.Problem) int {
	first := func(has func(*api.Problem) bool) int {
		switch {
		case has(a) == has(b):
			return 0
		case has(a):
			return -1
		}
		return 1
	}
	objects := []api.ProblemObject{api.ProblemServer, api.ProblemNode, api.ProblemVolume, api.ProblemJob,
		api.ProblemRoute, api.ProblemNamespace, api.ProblemToken}
	return cmp.Or(
		first(func(p *api.Problem) bool { return p.Kind == api.KindNoLeader }),
		first(func(p *api.Problem) bool { return p.SitesDown > 0 }),
		cmp.Compare(a.Severity, b.Severity),
		first(func(p *api.Problem) bool { return len(p.Sites) > 0 }),
		slices.Index(objects, a.Object)-slices.Index(objects, b.Object))
}

// shorten cuts a list of problems down to what a screen shows. It modifies all.
func shorten(all []api.Problem) (shown []api.Problem, more int) {
	shown = append([]api.Problem{}, mostVaried(all, api.MaxProblems)...)
	for i, p := range shown {
		shown[i].Consequences = mostVaried(p.Consequences, api.MaxProblems)
		shown[i].MoreConsequences = len(p.Consequences) - len(shown[i].Consequences)
	}
	return shown, len(all) - len(shown)
}

// mostVaried keeps at most limit problems, in their order. It drops those of the kinds and namespaces that have the
// most, so that a storm doesn't push out an unrelated failure. It modifies all.
func mostVaried(all []api.Problem, limit int) []api.Problem {
	if len(all) <= limit {
		return all
	}
	kept := map[string]bool{}
	holder := func(p api.Problem) (string, int) { return p.Kind + "/" + string(api.RootNamespace(p.Namespace())), 1 }
	for _, p := range share.Interleave(all, holder)[:limit] {
		kept[p.ID] = true
	}
	return slices.DeleteFunc(all, func(p api.Problem) bool { return !kept[p.ID] })
}

func (s *Service) serverProblems(snapshot *fsm.Snapshot, c *api.ClusterStatus) (found []api.Problem) {
	if c.Leader == "" {
		p := wording.NoLeaderProblem(c)
		p.Since = s.replica.LeaderChangedAt().UTC()
		found = append(found, p)
	}
	if snapshot.Held() {
		found = append(found, wording.HoldProblem())
	}
	for _, server := range c.Servers {
		member, _ := s.roster.Server(server.ID)
		nodeID := s.nodeOf(snapshot, &server)
		n, disk := snapshot.Node(nodeID), server.LowDisk
		isSame := func(d api.LowDisk) bool { return d.Mount == disk.Mount }
		nodeReportsDisk := n != nil && slices.ContainsFunc(n.LowDisks, isSame)
		if disk.Level != "" && !nodeReportsDisk {
			// Prefer the node's ID, so that the problem stays the same if the node reports this disk a moment later.
			machine := cmp.Or(nodeID, server.ID)
			found = append(found, wording.LowDiskProblem(api.ProblemServer, machine, server.Name, disk))
		}
		if !server.Healthy && c.Leader != "" {
			p := wording.ServerDownProblem(c, &server)
			p.NodeID = nodeID
			p.Planned = member.Status == api.MemberLeft || !server.Voter
			found = append(found, p)
		}
	}
	return found
}

// nodeOf returns the ID of the node that runs in a server's agent, or "".
func (s *Service) nodeOf(snapshot *fsm.Snapshot, server *api.ServerStatus) string {
	if member, known := s.roster.Server(server.ID); known {
		return member.NodeID
	}
	// Gossip doesn't know a server that has been down since before this one started.
	host, _, _ := net.SplitHostPort(server.Address)
	for n := range snapshot.Nodes() {
		if n.Name != server.Name {
			continue
		}
		if n.Address == host || n.ExternalAddress() == host {
			return n.ID
		}
	}
	return ""
}

func (s *Service) nodeProblems(snapshot *fsm.Snapshot, now time.Time) (found []api.Problem) {
	l := s.replica.Leadership() // Only the leader knows all sessions.
	lost := snapshot.LostNodes()
	takesVisitors := func(n *api.Node) bool { return n.Status != api.NodeDown && n.PublicEdge() }
	hasEdge := slices.ContainsFunc(snapshot.Edges(), takesVisitors)
	var live []*api.Node // The others are already reported, and needn't respond through a tunnel.
	for n := range snapshot.Nodes() {
		connected := l == nil || s.dispatcher.Directory(l).Contact(n.ID, time.Now()).Connected
		if n.Status == api.NodeReady && connected {
			live = append(live, n)
		}
		// Other nodes may be meant to run without Docker, but a development agent is there to run the examples.
		found = append(found, wording.ProblemsOfNode(n, wording.NodeFacts{Selector: lost[n.ID], NeedsDocker: s.cfg.Dev,
			Disconnected: !connected, JustRebooted: hasJustRebooted(n, now), OtherEdge: hasEdge})...)
	}
	slices.SortStableFunc(found, func(a, b api.Problem) int { return cmp.Compare(a.Name, b.Name) })
	return append(found, tunnelProblems(live)...)
}

// jobProblems returns the problems that take a look at each job, for all namespaces. The result is shared.
func (s *Service) jobProblems(ctx context.Context, snapshot *fsm.Snapshot, mayLag bool) ([]api.Problem, error) {
	return s.problemCache.get(ctx, snapshot.Index(), mayLag, func() []api.Problem {
		o := s.scheduling.Options(nil)
		found, fine := jobs.Problems(snapshot, o, s.replica.Time(), s.fineJobs)
		s.fineJobs = fine
		for _, c := range scheduler.Crowded(snapshot, o) {
			found = append(found, wording.CrowdedProblem(c.Job, c.Task, c.Instances, c.Node, c.Other))
		}
		return slices.Concat(found, drainProblems(snapshot), s.routeProblems(snapshot),
			namespaceProblems(snapshot, s.replica.Time()))
	})
}

func drainProblems(s *fsm.Snapshot) (found []api.Problem) {
	for n := range s.Nodes() {
		if !n.Drain.Active() || n.Status == api.NodeDown {
			continue
		}
		left := nodes.DrainStatus(s, n).Left
		at := slices.IndexFunc(left, func(i api.DrainingInstance) bool { return i.Stuck })
		if at < 0 {
			continue
		}
		id, _ := s.Text().Parse(left[at].Allocation)
		row, _ := s.Row(id)
		p := wording.StuckDrainProblem(n, &left[at])
		p.Job = row.Job
		found = append(found, p)
	}
	return found
}

func namespaceProblems(s *fsm.Snapshot, now time.Time) (found []api.Problem) {
	for _, u := range s.RefusedUploads(now) {
		found = append(found, wording.RefusedUploadProblem(u))
	}
	for _, n := range s.AlmostFullNamespaces() {
		found = append(found, wording.StoredDataProblem(n))
	}
	return found
}

// routeProblems returns the problems with routes. Those whose requests fail are a problem of their job.
func (s *Service) routeProblems(snapshot *fsm.Snapshot) (found []api.Problem) {
	edges := s.ingress.EdgeViews(snapshot)
	served := slices.ContainsFunc(edges, func(e api.EdgeView) bool {
		return e.Status == api.EdgeReady || e.Status == api.EdgeUpdating || e.Status == api.EdgeUnknown
	})
	for j := range snapshot.RoutedJobs() {
		add := func(p api.Problem) {
			p.ID = p.Kind + "/" + j.Name + "/" + p.Name
			p.Job = j.Name
			found = append(found, p)
		}
		for _, m := range snapshot.Maintenance(j.Name) {
			add(wording.MaintenanceProblem(j.Name, m))
		}
		if !served && len(snapshot.RouteFailures(j.Name)) == 0 { // Otherwise, the job's problem says so.
			for _, c := range j.RouteClaims() {
				add(wording.NoEdgeProblem(c.Name, j.Name, edges))
			}
		}
		for _, t := range j.Tasks {
			for _, r := range t.Routes {
				if !r.UsesTLS() {
					continue
				}
				c := s.ingress.CertificateStatus(snapshot, fsm.TLSHostOf(j.Name, &r), edges)
				p, ok := wording.CertificateProblem(r.Pattern(), c, s.replica.Time())
				awaitsEdge := !served && c.NotAfter.IsZero() // A first certificate needs an edge.
				if ok && !awaitsEdge {
					add(p)
				}
			}
		}
	}
	return found
}
