package volumes

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// registerWait is how long to wait for a node to register a change to its volumes. Connected nodes do so immediately;
// the timeout gives a disconnected node time to find another server.
const registerWait = 10 * time.Second

// catalog asks nodes to change their volumes, and waits until the state has their reports. Tests give it fake nodes.
type catalog struct {
	snapshot func() *fsm.Snapshot
	// watch returns a channel that is closed the next time the key changes.
	watch  func(fsm.WatchKey) <-chan struct{}
	worker func(node string) (rpc.Worker, error)
}

// create asks a node to create a volume and waits until the node has registered it. The caller must have validated the
// request.
func (c *catalog) create(ctx context.Context, n *api.Node, o api.VolumeOrder, label api.VolumeLabel,
	w api.WriteMeta) (*api.VolumeView, error) {
	if slices.Contains(n.MovingVolumes, o.Name) {
		return nil, api.Errorf(api.CodeConflict, "volume %s is being moved to or from node %s", o.Name, n.Name)
	}
	if v := c.snapshot().OwnVolume(o.Name); v.Home() != nil && v.CopyOnNode(n.ID, api.CopyCurrent) == nil {
		return nil, api.Errorf(api.CodeConflict, "volume %s already exists, on node %s: see 'cube volume status %[1]s'", o.Name, v.Home().NodeName)
	}
	if n.SharedDirectory(o.Name) != nil {
		return nil, api.Errorf(api.CodeConflict, "%s is the name of a shared directory on node %s", o.Name, n.Name)
	}
	worker, err := c.connected(n, "create volume "+o.Name)
	if err != nil {
		return nil, err
	}
	done, err := worker.Volume(ctx, model.VolumeChange{Step: model.VolumeMake, Name: o.Name, By: w.Who, Label: label,
		Request: w.RequestID, Namespaces: api.NamespaceList{cmp.Or(o.Namespace, api.DefaultNamespace)}})
	if err != nil {
		return nil, withNode(n, err)
	}
	var v *api.VolumeView
	err = c.await(ctx, n.ID, func(s *fsm.Snapshot) bool {
		v = viewOn(s, n.ID, o.Name)
		return v != nil && !v.Gone
	})
	if err != nil {
		return nil, api.Errorf(api.CodeUnknown,
			"node %s created volume %s, but has not registered it with the leader yet (%w). See 'cube volume list'",
			n.Name, o.Name, err)
	}
	v.Kept = done.Kept
	return v, nil
}

// delete deletes a volume in two phases. First, the node stops advertising the volume so that no new instances can
// claim it. Then the node deletes the volume. If the volume turns out to be in use, the node resumes advertising it
// instead. Nothing changes unless permit returns nil.
func (c *catalog) delete(ctx context.Context, v *api.VolumeView, noUndo bool,
	permit func() error) (*api.VolumeView, error) {
	n := c.snapshot().Node(v.NodeID)
	switch {
	case n == nil:
		return nil, api.Errorf(api.CodeNotFound, "node %s no longer exists", v.NodeName)
	case v.Move != nil:
		return nil, api.Errorf(api.CodeConflict, "volume %s is being moved to or from node %s", v.Name, n.Name)
	case v.IsConfigured():
		return nil, api.Errorf(api.CodeConflict,
			"volume %s is defined in the agent configuration on node %s and must be removed there", v.Name, n.Name)
	case len(v.Claims) > 0:
		return nil, volumeInUse(v)
	}
	worker, err := c.connected(n, "delete volume "+v.Name)
	if err != nil {
		return nil, err
	}
	if err := permit(); err != nil {
		return nil, err
	}
	change := model.VolumeChange{Step: model.VolumeWithdraw, Name: v.Name, NoUndo: noUndo}
	if _, err := worker.Volume(ctx, change); err != nil {
		return nil, withNode(n, err)
	}
	if err := c.awaitUnused(ctx, n, v.Name); err != nil {
		change.Step = model.VolumeOffer
		if _, offerErr := worker.Volume(context.WithoutCancel(ctx), change); offerErr != nil {
			return nil, api.Errorf(api.CodeOf(err), "%w. The volume will be available again in 30 seconds (%w)", err,
				offerErr)
		}
		return nil, err
	}
	change.Step = model.VolumeRemove
	done, err := worker.Volume(ctx, change)
	if err != nil {
		return nil, withNode(n, err)
	}
	deleted := *v
	deleted.Trash, deleted.Problem = nil, nil
	if done.Trashed != nil {
		deleted.Trash = []api.TrashedCopy{*done.Trashed}
		c.awaitReport(ctx, n.ID, func(n *api.Node) bool { return hasTrashed(n, done.Trashed.ID) })
	}
	return &deleted, nil
}

// awaitUnused waits until the node no longer advertises the volume. It fails if an instance is still using the volume
// at that point.
func (c *catalog) awaitUnused(ctx context.Context, n *api.Node, name string) error {
	err := c.await(ctx, n.ID, func(s *fsm.Snapshot) bool {
		v := viewOn(s, n.ID, name)
		return v == nil || v.Gone
	})
	if err != nil {
		return api.Errorf(api.CodeUnavailable,
			"failed to delete volume %s: node %s did not register the change with the leader: %w", name, n.Name, err)
	}
	if v := viewOn(c.snapshot(), n.ID, name); v != nil {
		return volumeInUse(v)
	}
	return nil
}

func volumeInUse(v *api.VolumeView) error {
	by := v.Hold.String()
	if len(v.Claims) > 0 {
		by = v.Claims[0].Name
		if more := len(v.Claims) - 1; more > 0 {
			by += " and others"
		}
	}
	return api.Errorf(api.CodeConflict, "volume %s on node %s is in use by %s: stop the job first", v.Name, v.NodeName,
		by)
}

// connected returns the RPC client for a node, or an error if the node isn't ready and connected. The action is used in
// error messages.
func (c *catalog) connected(n *api.Node, action string) (rpc.Worker, error) {
	if n.Status != api.NodeReady {
		return nil, api.Errorf(api.CodeUnavailable, "cannot %s: node %s is %s", action, n.Name, n.Status)
	}
	worker, err := c.worker(n.ID)
	if api.CodeOf(err) == api.CodeUnavailable {
		return nil, api.Errorf(api.CodeUnavailable, "cannot %s: node %s is not connected", action, n.Name)
	}
	return worker, err
}

// withNode annotates err with the node's name.
func withNode(n *api.Node, err error) error {
	return api.Errorf(api.CodeOf(err), "node %s: %w", n.Name, err)
}

// await blocks until the given condition is met, rechecking it whenever the node changes.
func (c *catalog) await(ctx context.Context, node string, condition func(*fsm.Snapshot) bool) error {
	ctx, cancel := context.WithTimeout(ctx, registerWait)
	defer cancel()
	for {
		changed := c.watch(fsm.WatchKey{Table: fsm.TableNodes, Key: node})
		if condition(c.snapshot()) {
			return nil
		}
		if !signal.Wait(ctx, changed, time.Time{}) {
			return ctx.Err()
		}
	}
}

// CreateVolume implements api.Volumes.
func (s *Service) CreateVolume(ctx context.Context, o api.VolumeOrder, w api.WriteMeta) (*api.VolumeView, error) {
	asked, err := api.AskedVolume(o.Namespace, o.Name)
	if err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	o.Name, o.Namespace = asked.Name, asked.Namespaces[0]
	if err := api.PermissionsFrom(ctx).Require(api.CapRun, o.Namespace); err != nil {
		return nil, err
	}
	p := s.replica.Snapshot().Preview(o.Namespace)
	previewExists := p != nil && !p.Deleting
	if api.IsPreview(o.Namespace) && !previewExists {
		return nil, api.Errorf(api.CodeNotFound, "preview %q not found", o.Namespace)
	}
	n, err := s.nodeForVolume(s.replica.Snapshot(), o.Node)
	if err != nil {
		return nil, err
	}
	w = auditlog.About(w, o.Name, auditlog.Fields("node", n.Name, "namespace", o.Namespace))
	if err := s.audit.RecordChange(ctx, w.Audit); err != nil {
		return nil, err
	}
	created, err := s.catalog.create(ctx, n, o, s.replica.Snapshot().OwnLabel(o.Name, asked.Label), w)
	s.audit.RecordFailure(ctx, w.Audit, err)
	return created, err
}

// nodeForVolume returns the node on which to create a volume. If name is empty and exactly one node is up, it
// returns that node.
func (s *Service) nodeForVolume(snapshot *fsm.Snapshot, name string) (*api.Node, error) {
	if name != "" {
		return s.dispatcher.FindNode(snapshot, name)
	}
	all := slices.DeleteFunc(snapshot.FindNodes(""), func(n *api.Node) bool { return n.Status == api.NodeDown })
	switch len(all) {
	case 0:
		return nil, api.Errorf(api.CodeConflict, "no nodes are up")
	case 1:
		return all[0], nil
	default:
		return nil, api.Errorf(api.CodeInvalid, "%d nodes are up: specify a node, for example -node %s",
			len(all), all[0].Name)
	}
}

// DeleteVolume implements api.Volumes.
func (s *Service) DeleteVolume(ctx context.Context, name string, r api.VolumeRemoval,
	w api.WriteMeta) (*api.VolumeView, error) {
	p := api.PermissionsFrom(ctx)
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	if r.Copy != "" {
		return s.erase(ctx, name, r, w)
	}
	snapshot := s.replica.Snapshot()
	var node *api.Node
	if r.Node != "" {
		var err error
		node, err = s.dispatcher.FindNode(snapshot, r.Node)
		if err != nil {
			return nil, err
		}
	}
	v, err := findView(p, snapshot, name, node)
	if err != nil {
		return nil, err
	}
	needed := api.CapRun
	if r.NoUndo { // A leaked token for deployments must not be able to destroy data.
		needed = api.CapExec
	}
	if err := authorizeVolume(p, needed, v); err != nil {
		return nil, err
	}
	w = auditlog.About(w, name, auditlog.Fields("node", v.NodeName, "no-undo", r.NoUndo))
	deleted, err := s.catalog.delete(ctx, v, r.NoUndo, func() error {
		permit := &fsm.DeleteVolume{Node: v.NodeID, Volume: name, NoUndo: r.NoUndo}
		_, err := s.replica.Apply(permit, replica.UserOrigin(w))
		return err
	})
	if api.CodeOf(err) != api.CodeDataLoss { // The guard's refusal is already in the audit log.
		s.audit.RecordFailure(ctx, w.Audit, err)
	}
	if err != nil || len(v.Bindings) == 0 {
		return deleted, err
	}
	permitted := replica.UserOrigin(api.WriteMeta{Who: w.Who, Consent: api.Consent{Loss: []string{name}}})
	release := &fsm.ReleaseVolume{Node: v.NodeID, Volume: name, Deleted: true}
	if _, err := s.replica.Apply(release, permitted); err != nil {
		return nil, api.Errorf(api.CodeInternal, "the volume was deleted, but instances are still bound to it (%w). Run 'cube volume release -node %s %s'", err, v.NodeName, name)
	}
	return deleted, nil
}

// Discard deletes the volume of an expired preview for good. It leaves the bindings to fsm.DeletePreview.
func (s *Service) Discard(ctx context.Context, p fsm.PreviewVolume) (err error) {
	if v := viewOn(s.replica.Snapshot(), p.NodeID, p.Name); v != nil {
		_, err = s.catalog.delete(ctx, v, true, func() error { return nil })
	}
	return err
}
