package volumes

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/view"
	"cube/agent/server/security/access"
	"cube/api"
	"cube/fsm"
)

// ImportVolume implements api.Volumes. An import is a restore whose files come from UploadVolume.
func (s *Service) ImportVolume(ctx context.Context, name string, to api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeMove, error) {
	asked, err := api.AskedVolume("", name)
	if err != nil {
		return nil, err
	}
	name = asked.Name
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	if api.IsPreview(asked.Namespaces[0]) {
		return nil, api.Errorf(api.CodeInvalid, "volume %s belongs to a preview, which takes no existing data: load sample data in a release step", name)
	}
	s.dispatcher.AwaitNodes(ctx, func(*api.Node) bool { return true })
	p, snapshot := api.PermissionsFrom(ctx), s.replica.Snapshot()
	copies := currentCopies(p, snapshot, name)
	if err := authorizeImport(p, snapshot, asked.Namespaces[0], name, copies); err != nil {
		return nil, err
	}
	request := name + " " + w.Who + " " + cmp.Or(w.RequestID, rand.Text()) // A retry gets the same ID.
	id := fmt.Sprintf("%.8x", sha256.Sum256([]byte(request)))
	isThis := func(m *api.VolumeMove) bool { return m.IsImport() && m.Backup.ID == id }
	if m := latestMove(snapshot, isThis); m != nil { // This is a retry.
		return view.FilterMove(p, m), nil
	}
	c, err := s.planImport(snapshot, asked, to, copies)
	if err != nil {
		return nil, err
	}
	c.Backup.ID = id
	c.Backup.Lineage = cmp.Or(c.Backup.Lineage, id)
	c.Backup.Replace = w.Consent.CoversVolume(name)
	relocation, err := s.CheckRestore(ctx, snapshot, c)
	if err != nil {
		return nil, err
	}
	w = auditlog.About(w, name, auditlog.Fields("node", snapshot.NodeName(c.To)))
	return s.startRestore(p, c, w, isThis, view.RestoreWarnings(p, snapshot, c, relocation, time.Time{}))
}

func currentCopies(p *api.Permissions, s *fsm.Snapshot, name string) []*api.VolumeView {
	return slices.DeleteFunc(viewsNamed(p, s, name), (*api.VolumeView).Deleted)
}

// authorizeImport checks that the caller may replace the copies of a volume, or else create one in the namespace.
func authorizeImport(p *api.Permissions, s *fsm.Snapshot, namespace, name string, copies []*api.VolumeView) error {
	if len(copies) == 0 {
		if err := p.Require(api.CapExec, namespace); err != nil {
			return err
		}
		return access.CheckFilesIn(p, s, namespace, name)
	}
	for _, v := range copies {
		if err := authorizeSwap(p, s, v); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) planImport(snapshot *fsm.Snapshot, asked api.NodeVolume, at api.VolumeLocation,
	copies []*api.VolumeView) (*fsm.RestoreVolume, error) {
	name := asked.Name
	asked.Label = snapshot.OwnLabel(name, asked.Label)
	for _, m := range snapshot.VolumeMoves() {
		if m.Volume.Name == name && m.Cancelable() {
			return nil, api.Errorf(api.CodeConflict, "volume %[1]s is already being moved, restored or imported. To stop that, run 'cube volume move -cancel %[1]s'", name)
		}
	}
	old, err := replacedByImport(asked, at, copies)
	if err != nil {
		return nil, err
	}
	c := &fsm.RestoreVolume{Volume: asked, Backup: api.VolumeRestore{Source: api.FromUpload,
		Job: cmp.Or(asked.Label.Owner, api.QualifiedName(asked.Namespaces[0], ""))}}
	if old != nil {
		if !old.Gone {
			c.Volume.Namespaces = snapshot.Node(old.NodeID).Volume(name).Namespaces
		}
		if len(old.Namespaces) > 0 && asked.Label.Owner == "" {
			c.Backup.Job = api.QualifiedName(old.Namespaces[0], "")
		}
		s.takePlaceOf(snapshot, c, old)
		if old.Gone {
			c.Volume.Namespaces = api.NamespaceList{api.NamespaceOf(c.Backup.Job)}
		}
	}
	to, err := s.nodeForImport(snapshot, c, at.Node)
	if err != nil {
		return nil, err
	}
	c.To = to.ID
	return c, nil
}

// replacedByImport returns the copy whose place the files take, or nil if they make a new one.
func replacedByImport(asked api.NodeVolume, at api.VolumeLocation, all []*api.VolumeView) (*api.VolumeView, error) {
	name := asked.Name
	copies := slices.DeleteFunc(slices.Clone(all), func(v *api.VolumeView) bool { return len(v.Bindings) == 0 })
	if len(copies) == 0 {
		copies = slices.DeleteFunc(slices.Clone(all), func(v *api.VolumeView) bool { return v.State.IsSpare() })
	}
	selected := slices.IndexFunc(copies, func(v *api.VolumeView) bool { return at.Matches(v.NodeID, v.NodeName) })
	switch {
	case slices.ContainsFunc(all, func(v *api.VolumeView) bool { return v.System }):
		return nil, api.Errorf(api.CodeInvalid, "volume %s is a system path: stop its jobs, and copy the files to its directory", name)
	case len(copies) == 0 && asked.Label.Owner == "":
		return nil, api.Errorf(api.CodeNotFound, "volume %[1]s not found. For a job that has not run yet, add the job's name, as in %[1]s_myjob", asked.Label.Source)
	case len(copies) == 0, selected < 0 && asked.Label.Kind == api.VolumePerNode:
		return nil, nil
	case at.Node != "" && selected >= 0:
		return copies[selected], nil
	}
	return onlyView(copies, name, "-node")
}

// nodeForImport returns the named node, the one that has the job's data, or else the one with the most memory.
func (s *Service) nodeForImport(snapshot *fsm.Snapshot, c *fsm.RestoreVolume, name string) (*api.Node, error) {
	name = cmp.Or(name, c.From, homeOfJob(snapshot, c.Backup.Job))
	if name != "" {
		n, err := s.dispatcher.FindNode(snapshot, name)
		if err == nil && !s.dispatcher.Reaches(n) {
			err = api.Errorf(api.CodeConflict, "node %s is not ready: use -node to select another node", n.Name)
		}
		return n, err
	}
	ready := slices.DeleteFunc(snapshot.FindNodes(""), func(n *api.Node) bool {
		return !n.Ready() || !s.dispatcher.Reaches(n)
	})
	if len(ready) == 0 {
		return nil, api.Errorf(api.CodeConflict, "no node is ready to take the volume: see 'cube node status'")
	}
	byMemory := func(a, b *api.Node) int { return cmp.Compare(a.Resources.Memory, b.Resources.Memory) }
	return slices.MaxFunc(ready, byMemory), nil
}

// homeOfJob returns the ID of a node that has or is getting one of the job's volumes, or runs the job. It may be "".
func homeOfJob(s *fsm.Snapshot, job string) string {
	for _, v := range s.Volumes() {
		if v.Owner != job {
			continue
		}
		for _, c := range v.Copies {
			becomesHome := c.State == api.CopyIncoming && s.IsFilling(c.NodeID, v.Name)
			if (c.State.IsHome() || becomesHome) && s.Node(c.NodeID) != nil {
				return c.NodeID
			}
		}
	}
	for row := range s.JobRows(job) {
		if row.Live() {
			return row.Node
		}
	}
	return ""
}

// UploadVolume implements api.Volumes.
func (s *Service) UploadVolume(ctx context.Context, move string, archive io.Reader, w api.WriteMeta) error {
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	p, snapshot := api.PermissionsFrom(ctx), s.replica.Snapshot()
	m := snapshot.VolumeMove(move)
	awaitsFiles := m != nil && m.IsImport() && m.Cancelable()
	if !awaitsFiles || m.By != w.Who {
		return api.Errorf(api.CodeNotFound, "you have no import %.40q that waits for its files", move)
	}
	copies := currentCopies(p, snapshot, m.Volume.Name)
	if err := authorizeImport(p, snapshot, api.NamespaceOf(m.Backup.Job), m.Volume.Name, copies); err != nil {
		return err
	}
	return s.uploads.offer(m.ID, archive)
}
