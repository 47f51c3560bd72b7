package ingress

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/network/routing"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// gatherFactor makes a busy server gather new endpoints for up to 300 ms. A quiet one sends them at once.
const gatherFactor = 6

// Follow implements rpc.Dispatcher. Any server can serve the request from its local state.
func (s *Service) Follow(ctx context.Context, r *rpc.FollowRequest) (*rpc.RoutingUpdate, error) {
	if err := s.awaitEpoch(ctx, r.Epoch, r.Index); err != nil {
		return nil, err
	}
	call := s.routing.Begin(r.Node)
	defer call.Close()
	timeout := time.NewTimer(dispatcher.PollWait + rand.N(dispatcher.PollWait/10))
	defer timeout.Stop()
	if r.Edge {
		return s.followAsEdge(ctx, call, r, timeout.C)
	}
	if err := call.Subscribe(ctx, r.Names[:min(len(r.Names), rpc.MaxFollowedNames)]); err != nil {
		return nil, err
	}
	for {
		call.Gather(gatherFactor * s.followRate.Spacing(0, time.Now()))
		u, err := serviceChanges(ctx, call, s.replica.Snapshot().Node(r.Node), false)
		if err != nil {
			return nil, err
		}
		if len(u.Services) > 0 {
			now := time.Now()
			s.followRate.Count(now)
			call.Pace(s.followRate.Spacing(s.dispatcher.Registry().Len(), now))
			return u, nil
		}
		select {
		case <-call.Changed():
		case <-timeout.C:
			return u, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// awaitEpoch is like AwaitIndex for an index from the given epoch. Indexes can't be compared across epochs.
func (s *Service) awaitEpoch(ctx context.Context, epoch uint32, index uint64) error {
	snapshot := s.replica.Snapshot()
	switch {
	case snapshot.Epoch() < epoch:
		return api.Errorf(api.CodeUnavailable, "this server has not restored the latest snapshot. Try another server")
	case snapshot.Epoch() == epoch && snapshot.Index() < index:
		return s.replica.AwaitIndex(ctx, index)
	}
	return nil
}

func serviceChanges(ctx context.Context, call *routing.Call, node *api.Node, edge bool) (*rpc.RoutingUpdate, error) {
	if node == nil {
		return nil, api.Errorf(api.CodeUnavailable, "the node has not registered yet")
	}
	services, snapshot, err := call.Changes(ctx, node, edge)
	if err != nil {
		return nil, err
	}
	return &rpc.RoutingUpdate{Epoch: snapshot.Epoch(), Index: snapshot.Index(), Services: services}, nil
}

const (
	// edgeLeaderlessWait is how long an edge waits for an election before it is told to try another server. This server
	// may be cut off from the others, and an edge must not miss a deployment.
	edgeLeaderlessWait = time.Second
	// drainingBit is flipped in the ingress version of a draining edge.
	drainingBit = 1 << 63
)

// followAsEdge serves a Follow call from an edge, which also waits for changes to the ingress and the certificates.
// Responses to edges are not subject to the routing update rate limit.
func (s *Service) followAsEdge(ctx context.Context, call *routing.Call, r *rpc.FollowRequest,
	timeout <-chan time.Time) (*rpc.RoutingUpdate, error) {
	if err := call.AdmitEdge(ctx); err != nil {
		return nil, err
	}
	var leaderless <-chan time.Time
	for first := true; ; first = false {
		routes := s.replica.Watch(fsm.WatchKey{Table: fsm.TableRoutes})
		certificates := s.replica.Watch(fsm.WatchKey{Table: fsm.TableCertificates})
		passwords := s.replica.Watch(fsm.WatchKey{Table: fsm.TableSecrets})
		elected := s.replica.LeaderChanged()
		u, err := s.consistentEdgeChanges(ctx, call, r, first)
		if err != nil {
			return u, err
		}
		hasChanges := len(u.Services) > 0 || u.Ingress != nil || u.Certificates != nil
		if hasChanges {
			return u, nil
		}
		if _, _, known := s.replica.LeaderInfo(); known {
			leaderless = nil
		} else if leaderless == nil {
			// A new request doesn't start the wait over. The minimum slows down an edge that has no other server.
			left := time.Until(s.replica.LeaderChangedAt().Add(edgeLeaderlessWait))
			leaderless = time.After(max(left, edgeLeaderlessWait/4))
		}
		select {
		case <-call.Changed():
		case <-routes:
		case <-certificates:
		case <-passwords:
		case <-elected:
		case <-leaderless:
			return nil, api.Errorf(api.CodeNoLeader, "this server has no known leader")
		case <-timeout:
			return u, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// consistentEdgeChanges is like edgeChanges, but starts over if the routes change in the meantime. Otherwise, an edge
// could learn that a renamed service is gone before it gets the route to the new service. The number of attempts is
// limited so that constant changes can't stall the response.
func (s *Service) consistentEdgeChanges(ctx context.Context, call *routing.Call, r *rpc.FollowRequest,
	first bool) (*rpc.RoutingUpdate, error) {
	const maxRetries = 2
	routes := fsm.WatchKey{Table: fsm.TableRoutes}
	for attempt := 0; ; attempt++ {
		before := s.replica.Snapshot().TableIndex(routes)
		u, err := s.edgeChanges(ctx, call, r, first || attempt > 0)
		if err != nil {
			return u, err
		}
		if attempt == maxRetries || s.replica.Snapshot().TableIndex(routes) == before {
			return u, nil
		}
	}
}

// edgeChanges returns the changes since the versions in an edge's subscription. A node that hasn't registered as an
// edge yet only receives service updates.
func (s *Service) edgeChanges(ctx context.Context, call *routing.Call, r *rpc.FollowRequest,
	first bool) (*rpc.RoutingUpdate, error) {
	snapshot := s.replica.Snapshot()
	node := snapshot.Node(r.Node)
	edge := node != nil && node.Edge != nil
	ingress, certificates := s.routing.Ingress(snapshot), s.CertificatesFor(snapshot, r.Node)
	if r.Epoch != snapshot.Epoch() {
		r.Ingress, r.Certificates = 0, 0 // Unlike service versions, these are only valid within an epoch.
	}
	has := rpc.EdgeVersions{Ingress: r.Ingress, Certificates: r.Certificates}
	if has.Ingress == ingress.Version^drainingBit {
		has.Ingress = ingress.Version
	}
	if edge {
		s.dispatcher.Registry().SetEdgeVersions(r.Node, r.Incarnation, has)
	}
	if edge && node.Drain != nil {
		draining := *ingress
		draining.Draining = true
		draining.Version ^= drainingBit
		ingress = &draining
	}
	maxNames := rpc.MaxFollowedNames + 2*len(ingress.Routes) + len(ingress.Ports)
	names := r.Names[:min(len(r.Names), maxNames)]
	newIngress := edge && ingress.Version != r.Ingress
	if newIngress {
		names = slices.Concat(names, routedNames(ingress))
	}
	if first || newIngress {
		if err := call.Subscribe(ctx, names); err != nil {
			return nil, err
		}
	}
	u, err := serviceChanges(ctx, call, node, edge)
	if err != nil {
		return nil, err
	}
	if newIngress {
		u.Ingress = ingress
	}
	newCertificates := certificates != nil && certificates.Version != r.Certificates
	if edge && newCertificates {
		u.Certificates = certificates
	}
	call.ChargeEdgeData(u)
	return u, nil
}

// routedNames returns the services that an ingress refers to, so that a new route arrives together with its endpoints.
func routedNames(ingress *model.Ingress) (names []rpc.FollowedName) {
	for i := range ingress.Routes {
		for _, name := range ingress.Routes[i].Services() {
			names = append(names, rpc.FollowedName{Name: name})
		}
	}
	for i := range ingress.Ports {
		names = append(names, rpc.FollowedName{Name: ingress.Ports[i].Service})
	}
	return names
}

// connectedEdges returns the versions that each connected edge has acknowledged, by node ID. It only works on the
// leader.
func (s *Service) connectedEdges(snapshot *fsm.Snapshot) (map[string]rpc.EdgeVersions, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	now := time.Now()
	edges := map[string]rpc.EdgeVersions{}
	for _, node := range snapshot.Edges() {
		if s.dispatcher.Directory(l).Contact(node.ID, now).Connected {
			edges[node.ID] = s.dispatcher.Directory(l).EdgeVersions(node.ID, node.Incarnation)
		}
	}
	return edges, nil
}

// CertificatesFor returns the certificates to send to a node that claims to be an edge. Any node can make this claim,
// so private keys are only included if its member record has the edge permission. The result is nil while this server
// can't decrypt anything.
func (s *Service) CertificatesFor(snapshot *fsm.Snapshot, nodeID string) *rpc.CertificateSet {
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil
	}
	set := s.edgeSets.Get(snapshot, s.authority(snapshot), key, snapshot.EdgeAllowed(nodeID))
	if set.Denied || snapshot.UIHost().Host == "" {
		return set
	}
	return s.withUIBackend(*set, key, nodeID)
}
