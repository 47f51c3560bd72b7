package volumebackup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/scheduler"
)

// volumeGroup has the volumes of a lost node that must get the same new node. See fsm.VolumeSet.
type volumeGroup struct {
	scheduler.VolumeSet
	restores []*api.RecoveryStep
	homes    []string // the nodes that already have some of the group's data, or are getting it
}

// chooseNodes gives each restore its node, or blocks it.
func (r *nodeRecovery) chooseNodes(ctx context.Context, loads map[string]api.NodeLoad) {
	var groups []*volumeGroup
	var sets []*scheduler.VolumeSet
	for i := range r.plan.Steps {
		step := &r.plan.Steps[i]
		grouped := slices.ContainsFunc(groups, func(g *volumeGroup) bool { return slices.Contains(g.restores, step) })
		if step.Action != api.RecoverRestore || grouped {
			continue
		}
		g := r.groupOf(step.Volume)
		if volume := r.blockedVolume(g); volume != "" {
			g.blockFor(volume)
			continue
		}
		missing := map[string]string{} // by node ID: an image, or ""
		g.RulesOut = func(n *api.Node) api.Reason {
			if why := cmp.Or(r.rulesOut(g, n), g.lacksDisk(n, loads[n.ID], groups)); why != "" {
				return reason.FromText(why)
			}
			if _, asked := missing[n.ID]; !asked {
				missing[n.ID] = r.Volumes.MissingImage(ctx, n, g.Instances)
			}
			if missing[n.ID] != "" {
				return reason.FromText("it lacks the image " + missing[n.ID] + ", which is in no registry")
			}
			return ""
		}
		groups = append(groups, g)
		sets = append(sets, &g.VolumeSet)
	}
	scheduler.PlaceVolumes(r.state, sets)
	if slices.ContainsFunc(groups, func(g *volumeGroup) bool { return g.Node == nil }) {
		r.trashesOldCopies = true
		for _, g := range groups {
			g.Node, g.Refusals = nil, nil
		}
		scheduler.PlaceVolumes(r.state, sets)
	}
	for _, g := range groups {
		for _, step := range g.restores {
			if step.Move != nil { // Its restore has already begun.
				continue
			}
			if g.Node != nil {
				step.To, step.ToName = g.Node.ID, g.Node.Name
				if old := g.Node.Volume(step.Volume); old != nil && old.State == api.CopyReplaced && !old.Empty {
					step.Warnings = append(step.Warnings, wording.JobWarning(step.Job,
						"the replaced copy of volume "+step.Volume+" on "+step.ToName+" goes to the trash", ""))
				}
			} else {
				*step = blocked(*step, "no node can take it (%s). Add a machine, or make room on one", g.refusals())
			}
		}
	}
}

// newHome returns the node that a recovery would choose for a volume whose home is out of reach, or nil.
func (s *Service) newHome(ctx context.Context, state *fsm.Snapshot, home api.VolumeBinding, m *manifest) *api.Node {
	l, err := s.replica.CurrentLeadership()
	if err != nil || home.Job == "" {
		return nil
	}
	r := &nodeRecovery{Service: s, state: state, plan: api.NodeRecovery{NodeID: home.NodeID,
		Steps: []api.RecoveryStep{{Action: api.RecoverRestore, Volume: home.Volume, Job: home.Job, Size: m.Size}}}}
	r.chooseNodes(ctx, s.dispatcher.Directory(l).Loads(time.Now()))
	return state.Node(r.plan.Steps[0].To)
}

// blockedVolume returns one of a group's volumes that needs a decision, or "".
func (r *nodeRecovery) blockedVolume(g *volumeGroup) string {
	for _, step := range r.plan.Steps {
		if step.Action == api.RecoverBlocked && slices.Contains(g.Volumes, step.Volume) {
			return step.Volume
		}
	}
	return ""
}

// blockFor blocks the restores that have yet to begin. They would start nothing without the volume, and if the machine
// returned, the group's data would be on two nodes.
func (g *volumeGroup) blockFor(volume string) {
	for _, step := range g.restores {
		if step.Move == nil {
			*step = blocked(*step, "it has a backup, but must stay with volume %s", volume)
			step.Follows = true
		}
	}
}

func (r *nodeRecovery) groupOf(volume string) *volumeGroup {
	set := r.state.VolumeSetOf(r.state.VolumeAt(r.plan.NodeID, volume))
	g := &volumeGroup{VolumeSet: scheduler.VolumeSet{Instances: set.Instances}}
	var lost []string
	for _, v := range set.Volumes {
		g.Volumes = append(g.Volumes, v.Name)
		for _, c := range v.Copies {
			if c.State == api.CopyIncoming && r.state.IsFilling(c.NodeID, v.Name) {
				g.homes = append(g.homes, c.NodeID)
			}
		}
		n := r.state.Node(v.Home().NodeID)
		switch {
		case v.Home().NodeID == r.plan.NodeID:
			lost = append(lost, v.Name)
		case n != nil && n.Status != api.NodeDown:
			g.homes = append(g.homes, n.ID)
		}
	}
	for i := range r.plan.Steps {
		step := &r.plan.Steps[i]
		if step.Action != api.RecoverRestore || !slices.Contains(lost, step.Volume) {
			continue
		}
		g.restores = append(g.restores, step)
	}
	return g
}

// rulesOut returns why the group's volumes can't be restored to a node, or "". A recovery replaces no data, except
// that with no other choice, it puts a copy into the trash that an earlier recovery has given up.
func (r *nodeRecovery) rulesOut(g *volumeGroup, n *api.Node) string {
	switch {
	case len(g.homes) > 0 && !slices.Contains(g.homes, n.ID):
		return "the job's other volumes are on " + r.state.NodeName(g.homes[0])
	case !n.Ready() || !r.dispatcher.Reaches(n) || n.ID == r.plan.NodeID:
		return "not ready, or not eligible"
	case !hasRestic(n):
		return "restic is not installed"
	}
	for _, step := range r.plan.Steps {
		needsPlace := step.Move == nil && step.Action != api.RecoverDrop
		if !needsPlace || !slices.Contains(g.Volumes, step.Volume) {
			continue
		}
		v := n.Volume(step.Volume)
		inUse := len(r.state.VolumeBindingsOn(n.ID, step.Volume)) > 0 || slices.Contains(n.MovingVolumes, step.Volume)
		givesWay := v != nil && r.trashesOldCopies && v.State == api.CopyReplaced && step.Action == api.RecoverRestore
		if inUse || (v != nil && !givesWay && !acceptsRestore(v, step.Job)) {
			return "it already has a volume " + step.Volume
		}
	}
	return ""
}

// acceptsRestore reports whether a recovery may restore a job's data into an existing volume.
func acceptsRestore(v *api.NodeVolume, job string) bool {
	return v.Empty && !v.ReadOnly && v.Namespaces.Allows(api.NamespaceOf(job))
}

// lacksDisk says if a node's disk is too small for g along with the groups that it already gets, or returns "".
func (g *volumeGroup) lacksDisk(n *api.Node, load api.NodeLoad, all []*volumeGroup) string {
	var needed int64
	for _, o := range all {
		goesToNode := o == g || o.Node == n
		for _, step := range o.restores {
			if goesToNode && step.Move == nil {
				needed += step.Size
			}
		}
	}
	free := (load.DiskTotal - load.Disk) << 20 // MiB to bytes
	if load.DiskTotal > 0 && needed > free {
		return fmt.Sprintf("it needs %s of disk space, and has %s", wording.Size(needed), wording.Size(free))
	}
	return ""
}

func (g *volumeGroup) refusals() string {
	const listed = 4
	var texts []string
	for _, f := range g.Refusals {
		texts = append(texts, f.Node.Name+": "+wording.Reason(f.Why))
	}
	slices.Sort(texts)
	if len(texts) > listed {
		texts = append(texts[:listed], fmt.Sprint(len(texts)-listed, " more"))
	}
	return cmp.Or(strings.Join(texts, "; "), "none is up")
}
