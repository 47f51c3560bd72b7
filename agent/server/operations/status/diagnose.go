package status

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/agent/server/operations/doctor"
	"cube/agent/server/security/access"
	"cube/api"
	"cube/api/brief"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// Diagnose implements api.StatusReader. Without a leader, it only checks the nodes that are connected to this server.
func (s *Service) Diagnose(ctx context.Context, r api.DoctorRequest) (*api.DoctorReport, error) {
	if err := doctor.CheckNames(r.Ignore); err != nil {
		return nil, err
	}
	select {
	case s.diagnosing <- struct{}{}:
		defer func() { <-s.diagnosing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	// A new leader would report nodes as disconnected until it has heard from the other servers.
	if _, leading, _ := s.replica.LeaderInfo(); leading {
		l, err := s.replica.CurrentLeadership()
		if err == nil {
			err = s.dispatcher.AwaitSessions(ctx, l)
		}
		if err != nil {
			return nil, err
		}
	}
	selects := func(check string) bool { return !slices.Contains(r.Ignore, check) }
	if selects(doctor.ImageCheck) {
		s.images.RecheckDenials(ctx)
	}
	status, snapshot, _, err := s.summary(ctx, api.Query{Stale: true})
	if err != nil {
		return nil, err
	}
	problems, err := s.listProblems(ctx, snapshot, status, nil) // The routine checks are about to run afresh.
	if err != nil {
		return nil, err
	}
	facts := s.knownFacts(ctx, snapshot, status)
	for n := range snapshot.Nodes() {
		facts.Nodes = append(facts.Nodes, s.machineOf(n))
		facts.Data = append(facts.Data, snapshot.DataOnNode(n)...)
	}
	facts.FailsOver = map[string]bool{}
	for _, d := range facts.Data {
		facts.FailsOver[d.Job] = snapshot.Job(d.Job).FailsOver()
	}
	var images imageChecks
	if selects(doctor.ImageCheck) {
		images = assignImageChecks(snapshot, s.isReachable)
	}
	s.askMachines(ctx, facts, images, selects)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if l := s.replica.Leadership(); l != nil {
		// The facts only have the tokens that the caller may see. Without them, keep the earlier findings about tokens.
		s.tracker.Get(l).checks.record(snapshot, facts, func(check string) bool {
			if !selects(check) {
				return false
			}
			return check != doctor.TokenCheck || seesTokens(ctx)
		})
	}
	status.Problems = problems
	report := doctor.Diagnose(facts, r.Ignore)
	report.ImagesOmitted = images.omitted
	return report, nil
}

// askMachines has the machines in f report the facts that the selected checks need.
func (s *Service) askMachines(ctx context.Context, f *doctor.Facts, images imageChecks, selects func(string) bool) {
	if selects(doctor.TunnelCheck) {
		assignProbes(f.Nodes, s.isReachable)
	}
	r := &model.ServerFactsRequest{Stores: selects(doctor.StoreCheck) && len(f.Servers) > 1}
	var all sync.WaitGroup
	for i := range f.Servers {
		m, get := &f.Servers[i], s.ServerFacts
		if m.ID != s.replica.ID() {
			get = s.peers.Peer(m.ID).ServerFacts
		}
		ask := func(ctx context.Context) (*model.MachineFacts, error) { return get(ctx, r) }
		all.Go(func() { askMachine(ctx, m, ask) })
	}
	askNodes(ctx, f.Nodes, images, s.reachableWorker)
	all.Wait()
}

func (s *Service) machineOf(n *api.Node) doctor.Machine {
	return doctor.Machine{ID: n.ID, Name: n.Name, Version: n.Version, Gossip: s.roster.Node(n.ID), Node: n}
}

func (s *Service) isReachable(node string) bool { return s.reachableWorker(node) != nil }

func seesTokens(ctx context.Context) bool {
	return api.PermissionsFrom(ctx).Allows(api.CapAccess, api.AllNamespaces)
}

// knownFacts returns the facts that are available locally, without querying other agents. It adds no nodes.
func (s *Service) knownFacts(ctx context.Context, snapshot *fsm.Snapshot, status *api.ClusterStatus) *doctor.Facts {
	f := &doctor.Facts{Now: s.replica.Time(), Dev: s.cfg.Dev, Status: status, Self: s.replica.ID()}
	f.ClusterOffset = time.Until(f.Now)
	for _, server := range status.Servers {
		m := doctor.Machine{ID: server.ID, Name: server.Name, Version: server.Version, Server: server}
		if member, known := s.roster.Server(server.ID); known {
			m.Version = member.Version // available even if the server is unhealthy
			m.Gossip = member.Status
			m.NodeID = member.NodeID
			m.Incompatible = s.peers.WhyIncompatible(server.ID)
		}
		f.Servers = append(f.Servers, m)
	}
	for range snapshot.RoutedJobs() {
		f.Routed = true
		break
	}
	if seesTokens(ctx) {
		f.Tokens = access.SelectTokens(snapshot, f.Now, func(api.Token) bool { return true })
	}
	return f
}

// reachableWorker returns a client for a node, or nil if the node has no session. Disconnected nodes are already
// reported in the cluster status.
func (s *Service) reachableWorker(node string) rpc.Worker {
	w, err := s.dispatcher.WorkerOf(node)
	if err != nil {
		return nil
	}
	return w
}

const (
	// factsTimeout is how long one agent has to respond. Agents give up on Docker and on registries sooner than this.
	factsTimeout = 10 * time.Second
	// probeTimeout applies instead to a node that probes its peers, for which it waits up to 12 seconds.
	probeTimeout = 15 * time.Second
	// doctorTimeout is the overall time limit for querying nodes.
	doctorTimeout = 45 * time.Second
	// maxConcurrentFacts is the maximum number of nodes queried concurrently. At one second per node, 5,000 nodes can
	// be queried within doctorTimeout.
	maxConcurrentFacts = 128
)

// askNodes fills in the facts of all nodes for which WorkerOf returns a client.
func askNodes(ctx context.Context, nodes []doctor.Machine, images imageChecks,
	workerOf func(node string) rpc.Worker) {
	deadline := time.Now().Add(doctorTimeout)
	slots := make(chan struct{}, maxConcurrentFacts)
	var all sync.WaitGroup
	for i := range nodes {
		m := &nodes[i]
		w := workerOf(m.ID)
		if w == nil {
			continue
		}
		slots <- struct{}{}
		m.OutOfTime = ctx.Err() != nil || time.Now().After(deadline)
		if m.OutOfTime {
			<-slots
			continue
		}
		all.Go(func() {
			defer func() { <-slots }()
			r := model.FactsRequest{Images: images.byNode[m.ID], Unpinned: images.unpinned[m.ID], Peers: m.Probes}
			askMachine(ctx, m, func(ctx context.Context) (*model.MachineFacts, error) { return w.Facts(ctx, &r) })
			if m.Facts != nil {
				m.Facts.LimitForNode(r)
			}
		})
	}
	all.Wait()
}

// askMachine queries a machine and records its response, along with the request and response times.
func askMachine(ctx context.Context, m *doctor.Machine, get func(context.Context) (*model.MachineFacts, error)) {
	const maxError = 300 // bytes
	timeout := factsTimeout
	if len(m.Probes) > 0 {
		timeout = probeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	m.Asked = time.Now()
	facts, err := get(ctx)
	m.Answered = time.Now()
	switch {
	case err == nil:
		m.Facts = facts
	case ctx.Err() != nil:
		m.Error = "no response within " + timeout.String()
	default:
		m.Error = brief.Text("request failed: "+err.Error(), maxError)
	}
}

// imageChecks assigns image registry lookups to nodes.
type imageChecks struct {
	byNode   map[string][]model.JobImage
	unpinned map[string][]model.JobImage // by node: what it runs without a digest
	omitted  int                         // images skipped because all eligible nodes had reached their limit
}

// assignImageChecks picks one node for each image and namespace. The node must be running the image. Such a node has
// the right registry login, and learns nothing about jobs that run elsewhere.
func assignImageChecks(snapshot *fsm.Snapshot, reachable func(node string) bool) imageChecks {
	type use struct{ image, namespace string }
	out := imageChecks{byNode: map[string][]model.JobImage{}, unpinned: map[string][]model.JobImage{}}
	assigned := map[use]bool{}
	for j := range snapshot.Jobs() {
		for row := range snapshot.JobRows(j.Name) {
			t := j.Task(row.Task)
			if t == nil || row.Version != j.Version {
				continue
			}
			if row.Phase != api.PhaseRunning || row.Desired != api.DesiredRun {
				continue
			}
			for _, image := range fixedImages(t) {
				out.addUnpinned(row.Node, model.JobImage{Image: image, Job: j.Name})
				key := use{image, api.NamespaceOf(j.Name)}
				if assigned[key] || !reachable(row.Node) {
					continue
				}
				assigned[key] = len(out.byNode[row.Node]) < api.MaxImageChecks
				if assigned[key] {
					out.byNode[row.Node] = append(out.byNode[row.Node], model.JobImage{Image: image, Job: j.Name})
				}
			}
		}
	}
	for _, ok := range assigned {
		if !ok {
			out.omitted++
		}
	}
	return out
}

func (c imageChecks) addUnpinned(node string, use model.JobImage) {
	if strings.Contains(use.Image, "@") {
		return
	}
	list := c.unpinned[node]
	if len(list) < api.MaxImageChecks && !slices.Contains(list, use) {
		c.unpinned[node] = append(list, use)
	}
}

// fixedImages returns the images of a task, its sidecars and its hooks. It omits images that differ between nodes or
// come from the cluster's own store.
func fixedImages(t *api.Task) []string {
	images := []string{t.Image}
	for i := range t.Parts {
		images = append(images, t.Parts[i].ImageIn(t))
	}
	return slices.DeleteFunc(images, func(name string) bool {
		return name == "" || strings.Contains(name, "${") || api.IsClusterImage(name)
	})
}
