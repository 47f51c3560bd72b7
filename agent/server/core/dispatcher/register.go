package dispatcher

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/sessions"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/session"
)

// NodeIDLength is the number of hexadecimal digits in a node ID.
const NodeIDLength = 32

// Register implements rpc.Dispatcher. Followers forward the registration to the leader.
func (s *Service) Register(ctx context.Context, r *rpc.Registration) (*rpc.RegistrationAnswer, error) {
	if r.Node != nil {
		r.Node.SourceAddress = session.RemoteIP(ctx)
		size := api.StoredSize(r.Node) + api.StoredSize(orphansOf(s.replica.Snapshot(), r))
		if err := s.writes.spend(ctx, r.Node.ID, registrationCost+int(size)); err != nil {
			return nil, err
		}
	}
	resp, err := replica.CallLeader(ctx, s.replica, replica.NotWritten,
		func() (*rpc.RegistrationAnswer, error) { return s.Enroll(ctx, r) },
		func(ctx context.Context, leader string) (*rpc.RegistrationAnswer, error) {
			return s.peers.Peer(leader).Enroll(ctx, r)
		})
	if err == nil {
		resp.Redirect = s.shouldRedirectNodes()
		resp.Avoid = s.serverToAvoid()
	}
	return resp, err
}

// Enroll implements rpc.Peer.
func (s *Service) Enroll(ctx context.Context, r *rpc.Registration) (*rpc.RegistrationAnswer, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	if err := checkRegistration(r); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	if r.ClusterID != "" && r.ClusterID != snapshot.ClusterID() {
		return nil, api.Errorf(api.CodeConflict, "node %s belongs to cluster %s, but this is cluster %s. Join the other cluster, or start the client with -new-identity", r.Node.ID, r.ClusterID,
			snapshot.ClusterID())
	}
	if r.Epoch == snapshot.Epoch() {
		// Indexes can't be compared across epochs, so only wait if the node is in the same epoch.
		if err := s.replica.AwaitIndex(ctx, r.Index); err != nil {
			return nil, err
		}
	}
	if err := s.checkIdentity(ctx, l, s.replica.Snapshot().Node(r.Node.ID), r.Node); err != nil {
		return nil, err
	}
	snapshot, directives, err := s.admitNode(ctx, l, r)
	if err != nil {
		return nil, err
	}
	// Remove the client from the refused list. The handshake normally does this, but the client may have connected
	// through another server.
	s.refused.remove(r.Node.Address)
	resp := &rpc.RegistrationAnswer{
		ClusterID: snapshot.ClusterID(), Epoch: snapshot.Epoch(), Index: snapshot.Index(), Directives: directives,
		Servers: s.replica.ServerAddresses(),
	}
	if n := snapshot.Node(r.Node.ID); n != nil {
		resp.Ready = n.Status == api.NodeReady
		resp.Resend = n.Disconnected() || lacksStatus(snapshot, r.Inventory)
		resp.Network = n.Network
	}
	return resp, nil
}

// lacksStatus reports whether the state doesn't know the health of an instance that runs, as after it was lost.
func lacksStatus(snapshot *fsm.Snapshot, inventory []rpc.InventoryItem) bool {
	return slices.ContainsFunc(inventory, func(item rpc.InventoryItem) bool {
		row, _ := snapshot.Row(item.ID)
		return row.Phase == api.PhaseRunning && row.Health == api.HealthUnknown
	})
}

// admitNode commits any changes to the node and decides which of its instances may keep running. It fails if this
// server is no longer the leader. A deposed leader may not know about recently placed instances and would wrongly tell
// the node to stop them.
func (s *Service) admitNode(ctx context.Context, l *replica.Leadership,
	r *rpc.Registration) (*fsm.Snapshot, []model.Directive, error) {
	snapshot := s.replica.Snapshot()
	known := snapshot.Node(r.Node.ID)
	directives, clean := reconcileInventory(snapshot, r)
	if isRegistered(snapshot, known, r) {
		if sizes := changedSizes(known, r.Node); len(sizes) > 0 {
			c := &fsm.RecordVolumeSizes{Node: known.ID, Sizes: sizes}
			_, err := s.replica.Apply(c, replica.NodeOrigin(known.ID))
			return snapshot, directives, err
		}
		return snapshot, directives, s.replica.VerifyLeadership(ctx, l)
	}
	if err := checkAddress(snapshot, s.replica.ServerAddresses(), s.moved.Get(l), r.Node); err != nil {
		if known != nil {
			s.moved.Get(l).add(known)
		}
		return nil, nil, err
	}
	if _, err := s.replica.Apply(registerCommand(snapshot, r, clean), replica.NodeOrigin(r.Node.ID)); err != nil {
		return nil, nil, err
	}
	// Reconcile again: the node may have been marked as down in the meantime, in which case its lost instances must be
	// stopped.
	snapshot = s.replica.Snapshot()
	directives, _ = reconcileInventory(snapshot, r)
	return snapshot, directives, nil
}

// isRegistered reports whether the state already has what a registration says, apart from the sizes of volumes. known
// may be nil.
func isRegistered(snapshot *fsm.Snapshot, known *api.Node, r *rpc.Registration) bool {
	if known == nil {
		return false
	}
	if known.Status == api.NodeDown || known.Restored {
		return false
	}
	return sameNode(known, r.Node) && known.Network.Network == snapshot.Network() && sameOrphans(snapshot, r)
}

func registerCommand(snapshot *fsm.Snapshot, r *rpc.Registration, clean bool) *fsm.RegisterNode {
	c := &fsm.RegisterNode{Node: r.Node, Ready: clean, Orphans: orphansOf(snapshot, r)}
	known := snapshot.Node(r.Node.ID)
	if known == nil {
		return c
	}
	c.SeenIndex = known.ModifyIndex
	// An agent that has no cluster ID yet may not have discovered all of its containers, so its node isn't ready.
	c.Ready = clean && r.ClusterID != ""
	if known.Restored {
		c.Present = slices.Clone(r.Completed)
	}
	for _, item := range r.Inventory {
		if known.Restored {
			c.Present = append(c.Present, item.ID)
		}
		if known.Status != api.NodeDown || item.Stopping {
			continue
		}
		active := item.Phase == api.PhaseRunning || item.Phase == api.PhasePreparing // includes prestart hooks
		if active || snapshot.Held() {
			c.Running = append(c.Running, item.ID)
		}
	}
	return c
}

func checkRegistration(r *rpc.Registration) error {
	if r.Node == nil || len(r.Node.ID) != NodeIDLength {
		return api.Errorf(api.CodeInvalid, "node ID must be %d hexadecimal digits", NodeIDLength)
	}
	if _, ok := r.Node.Tunnel.Key(); !ok && r.Node.Tunnel != (api.NodeTunnel{}) {
		return api.Errorf(api.CodeInvalid, "the node's tunnel needs a port and a key of 32 bytes in base64")
	}
	return api.CheckAgentName(r.Node.Name)
}

// sameNode reports whether a registration matches the stored node, in which case the Raft write can be skipped.
func sameNode(known, claimed *api.Node) bool {
	return known.Incarnation == claimed.Incarnation && cmp.Or(known.AgentName, known.Name) == claimed.Name &&
		known.Datacenter == claimed.Datacenter && known.Address == claimed.Address && known.Tunnel == claimed.Tunnel &&
		known.HTTPAddr == claimed.HTTPAddr && known.Version == claimed.Version &&
		reflect.DeepEqual(known.Edge, claimed.Edge) &&
		known.Resources == claimed.Resources && maps.Equal(known.Attributes, claimed.Attributes) &&
		maps.Equal(known.Meta, claimed.Meta) && sameDrivers(known.Drivers, claimed.Drivers) &&
		slices.EqualFunc(known.Devices, claimed.Devices, api.DeviceGroup.Equal) &&
		slices.EqualFunc(known.Volumes, claimed.Volumes, sameVolume) && known.Access.Equal(&claimed.Access) &&
		reflect.DeepEqual(known.SharedDirectories, claimed.SharedDirectories) &&
		slices.Equal(known.SpecialFiles, claimed.SpecialFiles) && slices.Equal(known.LowDisks, claimed.LowDisks) &&
		slices.EqualFunc(known.Trash, claimed.Trash, sameTrashed) && slices.Equal(known.Standbys, claimed.Standbys)
}

func sameVolume(a, b api.NodeVolume) bool {
	return a.Same(b) && a.Empty == b.Empty && a.Filled == b.Filled && a.Backups == b.Backups
}

func sameTrashed(a, b api.TrashedCopy) bool { return a.ID == b.ID && a.Size == b.Size }

// changedSizes returns the new sizes of a node's volumes. Both descriptions must have the same volumes.
func changedSizes(known, claimed *api.Node) map[string]int64 {
	sizes := map[string]int64{}
	for i, v := range claimed.Volumes {
		if v.Size != known.Volumes[i].Size {
			sizes[v.Name] = v.Size
		}
	}
	return sizes
}

func sameDrivers(a, b map[string]api.DriverInfo) bool {
	return maps.EqualFunc(a, b, func(v, w api.DriverInfo) bool {
		return v.Detected == w.Detected && v.Healthy == w.Healthy && v.Reason == w.Reason && v.Fault == w.Fault &&
			maps.Equal(v.Attributes, w.Attributes)
	})
}

// reconcileInventory decides what to do with each instance in a node's inventory. The boolean result is false if any
// instance must be stopped before the node can become ready.
func reconcileInventory(snapshot *fsm.Snapshot, r *rpc.Registration) (directives []model.Directive, clean bool) {
	directives = make([]model.Directive, len(r.Inventory))
	clean = true
	for i, item := range r.Inventory {
		row, ok := snapshot.Row(item.ID)
		stopsAtOnce := row.SkipShutdownDelay && row.Desired == api.DesiredStop
		switch {
		case !ok && snapshot.Held():
			directives[i] = model.DirectiveHold
			continue
		case !ok:
			directives[i] = model.DirectiveUnknown
		case row.Node != r.Node.ID || row.Phase.Terminal() || stopsAtOnce:
			directives[i] = model.DirectiveStop
		case row.Desired == api.DesiredStop:
			// A graceful shutdown can take a long time, so don't let it keep the node from becoming ready.
			directives[i] = model.DirectiveShutdown
			continue
		default:
			directives[i] = model.DirectiveRun
			continue
		}
		if !item.Phase.Terminal() {
			clean = false
		}
	}
	return directives, clean
}

// pingTimeout is how long to wait for a ping response from an existing agent with the same node ID.
const pingTimeout = 3 * time.Second

// checkIdentity rejects a node whose ID is already in use by another running agent. Package generation stops a copy at
// another address earlier. But it takes a copy at the original's address for a restart, and an agent with a stolen key
// can skip the check-in.
func (s *Service) checkIdentity(ctx context.Context, l *replica.Leadership, known, claimed *api.Node) error {
	if known == nil || known.Incarnation == claimed.Incarnation {
		return nil
	}
	if err := s.AwaitSessions(ctx, l); err != nil {
		return err
	}
	if s.Directory(l).ServerOf(known.ID, known.Incarnation, time.Now()) == "" {
		return nil
	}
	worker, err := s.WorkerOf(known.ID)
	if err != nil {
		return nil // the other agent has since disconnected
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	if err := worker.Ping(ctx); err != nil {
		return nil
	}
	return api.Errorf(api.CodeConflict,
		"node %s is already connected from %s. If its data directory was copied, start one of the two agents with -new-identity", known.ID, known.Address)
}

// AwaitSessions waits until all servers have reported their sessions to this leader, or until the timeout expires.
func (s *Service) AwaitSessions(ctx context.Context, l *replica.Leadership) error {
	var servers []string
	for _, peer := range s.replica.Servers() {
		servers = append(servers, string(peer.ID))
	}
	deadline := time.Now().Add(sessions.InitialReportTimeout)
	for {
		changed := s.Directory(l).Changed.Wait()
		if s.Directory(l).AllReported(servers, time.Now()) {
			return nil
		}
		if !signal.Wait(ctx, changed, deadline) {
			return ctx.Err()
		}
	}
}
