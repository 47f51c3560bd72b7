package volumes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// spareCopy is data that no instance uses: a copy in a node's trash, or a node's volume.
type spareCopy struct {
	id      string
	in      *api.VolumeView
	trashed *api.TrashedCopy
}

// volume returns the copy as a volume, for deciding who may use it.
func (c spareCopy) volume() api.NodeVolume {
	t := c.trashed
	if t == nil {
		return c.in.NodeVolume
	}
	v := api.NodeVolume{Name: t.Volume, Namespaces: t.Namespaces, Size: t.Size}
	v.Label = t.Label
	if !t.Host {
		v.Made = &api.VolumeOrigin{}
	}
	return v
}

// lastUsed returns the moment that the copy's data is from. If it is unknown, every later change counts.
func (c spareCopy) lastUsed() time.Time {
	if c.trashed != nil {
		return c.trashed.At
	}
	return c.in.LastWrite
}

// findSpare returns the one copy whose ID has the prefix.
func findSpare(views []*api.VolumeView, name, prefix string, on api.VolumeLocation) (spareCopy, error) {
	var found []spareCopy
	for _, v := range views {
		hasData := v.ID != "" && !v.Empty
		unused := v.State == "" || v.State.IsSpare()
		if hasData && unused {
			found = append(found, spareCopy{id: v.ID, in: v})
		}
		for i, t := range v.Trash {
			found = append(found, spareCopy{t.ID, v, &v.Trash[i]})
		}
	}
	found = slices.DeleteFunc(found, func(c spareCopy) bool {
		return !strings.HasPrefix(c.id, prefix) || !on.Matches(c.in.NodeID, c.in.NodeName)
	})
	// A machine that has rejoined shows its copies under both of its identities.
	if i := slices.IndexFunc(found, func(c spareCopy) bool { return c.in.NodeStatus != api.NodeDown }); i >= 0 {
		id := found[i].id
		found = slices.DeleteFunc(found, func(c spareCopy) bool {
			return c.id == id && c.in.NodeStatus == api.NodeDown
		})
	}
	var choices []string
	for _, c := range found {
		choices = append(choices, fmt.Sprintf("%.8s on %s", c.id, c.in.NodeName))
	}
	switch len(found) {
	case 0:
		return spareCopy{}, api.Errorf(api.CodeNotFound, "volume %.80q has no unused or deleted copy%.80s: see 'cube volume list'", name, strings.TrimRight(" "+prefix, " "))
	case 1:
		return found[0], nil
	}
	return spareCopy{}, api.Errorf(api.CodeAmbiguous, "volume %[1]s has several unused or deleted copies: choose from %[2]s. See 'cube volume status %[1]s'", name, brief.List(choices, 5))
}

// placeFor returns the volume whose place the copy would take, or nil if no instance has one.
func placeFor(s *fsm.Snapshot, c spareCopy, views []*api.VolumeView, instance string) (*api.VolumeView, error) {
	if row, _ := s.VolumeOfCopy(c.in.NodeID, c.in.Name, c.id); row.ID != "" && instance == "" {
		for _, v := range views {
			if row.Home() != nil && v.NodeID == row.Home().NodeID {
				return v, nil
			}
		}
		return nil, nil
	}
	return placeOfInstance(c, views, instance)
}

// placeOfInstance is placeFor if the user chooses, or if the copy is a directory whose record is lost.
func placeOfInstance(c spareCopy, views []*api.VolumeView, instance string) (*api.VolumeView, error) {
	mayGetCopy := func(b api.VolumeBinding) bool {
		if !c.volume().Namespaces.Allows(api.NamespaceOf(b.Job)) {
			return false
		}
		return instance == "" || instance == b.Instance() || instance == api.ShortName(b.Instance())
	}
	bound := slices.DeleteFunc(slices.Clone(views), func(v *api.VolumeView) bool {
		return !slices.ContainsFunc(v.Bindings, mayGetCopy)
	})
	lost := slices.DeleteFunc(slices.Clone(bound), func(v *api.VolumeView) bool {
		return !v.Gone && v.NodeStatus != api.NodeDown
	})
	switch {
	case slices.Contains(bound, c.in):
		return c.in, nil
	case len(bound) == 1:
		return bound[0], nil
	case len(lost) == 1:
		return lost[0], nil
	case len(bound) > 1:
		return nil, api.Errorf(api.CodeAmbiguous, "%d instances have a volume %s: select one, for example with -instance %q", len(bound), c.in.Name, bound[0].Bindings[0].Instance())
	case instance != "":
		return nil, api.Errorf(api.CodeNotFound, "instance %.80q has no volume %s", instance, c.in.Name)
	case c.trashed == nil && !c.in.State.IsSpare():
		return nil, api.Errorf(api.CodeConflict, "copy %.8s is a directory that no job has written to. To use it, run a job that mounts volume %s", c.id, c.in.Name)
	}
	return nil, nil
}

// RecoverVolume implements api.Volumes. It only starts the move; moveLoop carries it out.
func (s *Service) RecoverVolume(ctx context.Context, name string, r api.VolumeRecovery,
	w api.WriteMeta) (*api.VolumeMove, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	s.dispatcher.AwaitNodes(ctx, func(*api.Node) bool { return true })
	p, snapshot := api.PermissionsFrom(ctx), s.replica.Snapshot()
	views := viewsNamed(p, snapshot, name)
	spare, err := findSpare(views, name, r.Copy, api.VolumeLocation{Node: r.Node})
	if err != nil && len(views) > 0 { // A caller who lacks the role should hear that first.
		err = cmp.Or(authorizeVolume(p, api.CapExec, views[0]), err)
	}
	if err != nil {
		return nil, err
	}
	from, err := placeFor(snapshot, spare, views, r.Instance)
	if err != nil {
		return nil, err
	}
	if err := authorizeSpare(p, spare); err != nil {
		return nil, err
	}
	if err := authorizeSwap(p, snapshot, cmp.Or(from, spare.in)); err != nil {
		return nil, err
	}
	isThis := func(m *api.VolumeMove) bool { return m.IsRestore() && m.Backup.ID == spare.id }
	if m := spare.in.Move; m != nil && isThis(m) {
		return view.FilterMove(p, m), nil
	}
	if !s.dispatcher.Reaches(snapshot.Node(spare.in.NodeID)) {
		return nil, api.Errorf(api.CodeConflict, "copy %.8s is on node %[2]s, which is not ready: see 'cube node status %[2]s'", spare.id, spare.in.NodeName)
	}
	c := s.planRecovery(snapshot, spare, from)
	c.Backup.Replace, c.Backup.NoUndo = w.Consent.CoversVolume(name), r.NoUndo
	relocation, err := s.CheckRestore(ctx, snapshot, c)
	if err != nil {
		return nil, err
	}
	warnings := view.RestoreWarnings(p, snapshot, c, relocation, spare.lastUsed())
	w = auditlog.About(w, name, auditlog.Fields("copy", spare.id, "node", spare.in.NodeName, "no-undo", r.NoUndo))
	return s.startRestore(p, c, w, isThis, warnings)
}

// startRestore is startMove with warnings, which go into the result or into the refusal that asks for consent.
func (s *Service) startRestore(p *api.Permissions, c *fsm.RestoreVolume, w api.WriteMeta,
	matches func(*api.VolumeMove) bool, warnings []api.Problem) (*api.VolumeMove, error) {
	m, err := s.startMove(p, c, w, matches)
	if err != nil {
		return nil, wording.WithWarnings(err, warnings)
	}
	m.Warnings = warnings
	return m, nil
}

func (s *Service) planRecovery(snapshot *fsm.Snapshot, spare spareCopy, from *api.VolumeView) *fsm.RestoreVolume {
	c := &fsm.RestoreVolume{Volume: spare.volume(), To: spare.in.NodeID,
		Backup: api.VolumeRestore{Source: api.FromVolume, ID: spare.id, Lineage: spare.id}}
	if spare.trashed != nil {
		c.Backup.Source = api.FromTrash
		c.Volume.Replaces = spare.trashed.History
	}
	if from == nil {
		row, _ := snapshot.VolumeOfCopy(c.To, c.Volume.Name, spare.id)
		c.Volume.Label = cmp.Or(row.VolumeLabel, c.Volume.Label)
		if len(c.Volume.Namespaces) > 0 {
			c.Backup.Job = cmp.Or(row.Owner, api.QualifiedName(c.Volume.Namespaces[0], ""))
		}
		return c
	}
	s.takePlaceOf(snapshot, c, from)
	return c
}

// takePlaceOf makes a restore take over the instances and the backups of a copy.
func (s *Service) takePlaceOf(snapshot *fsm.Snapshot, c *fsm.RestoreVolume, from *api.VolumeView) {
	if row, ok := snapshot.BackedUpVolumeAt(from.NodeID, from.Name); ok {
		c.Backup.Lineage = row.Lineage
	}
	c.From = from.NodeID
	if from.Label.Owner != "" {
		c.Backup.Job = from.Label.Owner
	}
	c.Backup.Off = !s.dispatcher.Reaches(snapshot.Node(c.From))
}

// authorizeSpare checks that the caller may recover or erase a copy. That takes the same rights as a restore.
func authorizeSpare(p *api.Permissions, c spareCopy) error {
	if err := authorizeVolume(p, api.CapExec, &api.VolumeView{NodeVolume: c.volume()}); err != nil {
		return err
	}
	return authorizeVolume(p, api.CapExec, c.in)
}

// erase deletes a copy from a node's trash.
func (s *Service) erase(ctx context.Context, name string, r api.VolumeRemoval,
	w api.WriteMeta) (*api.VolumeView, error) {
	p, snapshot := api.PermissionsFrom(ctx), s.replica.Snapshot()
	spare, err := findSpare(viewsNamed(p, snapshot, name), name, r.Copy, api.VolumeLocation{Node: r.Node})
	if err != nil {
		return nil, err
	}
	if spare.trashed == nil {
		return nil, api.Errorf(api.CodeConflict, "copy %.8s is not in the trash: run 'cube volume delete -node %s %s'",
			spare.id, spare.in.NodeName, name)
	}
	if err := authorizeSpare(p, spare); err != nil {
		return nil, err
	}
	n := snapshot.Node(spare.in.NodeID)
	worker, err := s.catalog.connected(n, "delete a copy of volume "+name)
	if err != nil {
		return nil, err
	}
	w = auditlog.About(w, name, auditlog.Fields("node", n.Name, "copy", spare.id))
	permit := &fsm.DeleteVolume{Node: n.ID, Volume: name, Trashed: spare.id}
	if _, err := s.replica.Apply(permit, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	change := model.VolumeChange{Step: model.VolumeErase, Name: name, Copy: spare.id}
	if _, err := worker.Volume(ctx, change); err != nil {
		s.audit.RecordFailure(ctx, w.Audit, err)
		return nil, withNode(n, err)
	}
	s.catalog.awaitReport(ctx, n.ID, func(n *api.Node) bool { return !hasTrashed(n, spare.id) })
	return &api.VolumeView{NodeVolume: api.NodeVolume{Name: name}, NodeID: n.ID, NodeName: n.Name}, nil
}

// awaitReport gives a node time to report a change, so that the user's next command sees it.
func (c *catalog) awaitReport(ctx context.Context, node string, showsChange func(*api.Node) bool) {
	_ = c.await(ctx, node, func(s *fsm.Snapshot) bool { // The change itself has succeeded.
		n := s.Node(node)
		return n == nil || showsChange(n)
	})
}

func hasTrashed(n *api.Node, id string) bool {
	return slices.ContainsFunc(n.Trash, func(t api.TrashedCopy) bool { return t.ID == id })
}
