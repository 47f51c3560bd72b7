package volumebackup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/scheduler"
)

// volumeGroup has the volumes of a lost node that must get the same new node: those of one instance, those of a job
// that runs together, and those of everybody who shares one of them.
type volumeGroup struct {
	scheduler.VolumeSet
	restores []*api.RecoveryStep
	homes    []string // the nodes that already have some of the group's data, or are getting it
}

// chooseNodes gives each restore its node, or blocks it.
func (r *nodeRecovery) chooseNodes(loads map[string]api.NodeLoad) {
	var groups []*volumeGroup
	var sets []*scheduler.VolumeSet
	for i := range r.plan.Steps {
		step := &r.plan.Steps[i]
		grouped := slices.ContainsFunc(groups, func(g *volumeGroup) bool { return slices.Contains(g.restores, step) })
		if step.Action != api.RecoverRestore || grouped {
			continue
		}
		g := r.groupOf(step.Volume)
		if r.blockIfUndecided(g) {
			continue
		}
		g.RulesOut = func(n *api.Node) api.Reason {
			if why := cmp.Or(r.rulesOut(g, n), g.lacksDisk(n, loads[n.ID], groups)); why != "" {
				return reason.FromText(why)
			}
			return ""
		}
		groups = append(groups, g)
		sets = append(sets, &g.VolumeSet)
	}
	scheduler.PlaceVolumes(r.state, sets)
	for _, g := range groups {
		for _, step := range g.restores {
			if step.Move != nil { // Its restore has already begun.
				continue
			}
			if g.Node != nil {
				step.To, step.ToName = g.Node.ID, g.Node.Name
			} else {
				*step = blocked(*step, "no node can take it (%s). Add a machine, or make room on one", g.refusals())
			}
		}
	}
}

// blockIfUndecided blocks a group's restores if one of its volumes needs a decision. They would start nothing, and if
// the machine returned, the group's data would be on two nodes.
func (r *nodeRecovery) blockIfUndecided(g *volumeGroup) (held bool) {
	i := slices.IndexFunc(r.plan.Steps, func(s api.RecoveryStep) bool {
		return s.Action == api.RecoverBlocked && slices.Contains(g.Volumes, s.Volume)
	})
	for _, step := range g.restores {
		if i >= 0 && step.Move == nil {
			*step = blocked(*step, "it has a backup, but must stay with volume %s", r.plan.Steps[i].Volume)
		}
	}
	return i >= 0
}

func (r *nodeRecovery) groupOf(volume string) *volumeGroup {
	g := &volumeGroup{}
	bindings := r.tiedTo(volume)
	counted := map[string]bool{}
	for _, b := range bindings {
		g.Volumes = append(g.Volumes, b.Volume)
		n := r.state.Node(b.NodeID)
		seemsUp := n != nil && n.Status != api.NodeDown
		if seemsUp && n != r.node {
			g.homes = append(g.homes, n.ID)
		}
		if key, instances := r.unitOf(b); !counted[key] {
			counted[key] = true
			g.Instances = append(g.Instances, instances...)
		}
	}
	for i := range r.plan.Steps {
		step := &r.plan.Steps[i]
		ofStep := func(b api.VolumeBinding) bool { return b.NodeID == r.plan.NodeID && b.Volume == step.Volume }
		if step.Action != api.RecoverRestore || !slices.ContainsFunc(bindings, ofStep) {
			continue
		}
		g.restores = append(g.restores, step)
		if step.Move != nil {
			g.homes = append(g.homes, step.To)
		}
	}
	return g
}

// tiedTo returns the bindings of the group that a volume of the lost node belongs to.
func (r *nodeRecovery) tiedTo(volume string) []api.VolumeBinding {
	byUnit := map[string][]api.VolumeBinding{}
	for _, b := range r.state.AllVolumeBindings() {
		if key, _ := r.unitOf(b); key != "" {
			byUnit[key] = append(byUnit[key], b)
		}
	}
	tied := r.state.VolumeBindingsOn(r.plan.NodeID, volume)
	for i := 0; i < len(tied); i++ { // tied grows during the loop.
		key, _ := r.unitOf(tied[i])
		next := byUnit[key]
		if tied[i].NodeID == r.plan.NodeID {
			next = slices.Concat(next, r.state.VolumeBindingsOn(r.plan.NodeID, tied[i].Volume))
		}
		for _, b := range next {
			same := func(o api.VolumeBinding) bool { return o.Volume == b.Volume && o.Instance() == b.Instance() }
			if !slices.ContainsFunc(tied, same) {
				tied = append(tied, b)
			}
		}
	}
	return tied
}

// unitOf returns the instances that a binding ties to its node, and a key for them. That is one instance, or the whole
// job if it runs together. The key is "" if the binding ties nothing.
func (r *nodeRecovery) unitOf(b api.VolumeBinding) (key string, instances []scheduler.TaskOfJob) {
	j := r.state.Job(b.Job).ForSlot(b.Slot)
	if j == nil { // It was purged, and may have run together.
		return fmt.Sprint(b.Job, " ", b.Slot), nil
	}
	t := j.Task(b.Task)
	if t == nil || !slices.Contains(j.BoundVolumes(t), b.Volume) {
		t = writerOf(j, b.Task, b.Volume)
	}
	switch {
	case t == nil:
		return "", nil
	case !j.Together:
		return api.InstanceName(j.Name, t.Name, b.Slot), []scheduler.TaskOfJob{{Job: j, Task: t}}
	}
	for _, t := range r.state.Job(b.Job).Tasks {
		instances = append(instances, slices.Repeat([]scheduler.TaskOfJob{{Job: j, Task: t}}, t.Count)...)
	}
	return j.Name, instances
}

// rulesOut returns why the group's volumes can't be restored to a node, or "". A recovery never replaces data.
func (r *nodeRecovery) rulesOut(g *volumeGroup, n *api.Node) string {
	switch {
	case len(g.homes) > 0 && !slices.Contains(g.homes, n.ID):
		return "the job's other volumes are on " + r.state.NodeName(g.homes[0])
	case !n.Ready() || !r.dispatcher.Reaches(n):
		return "not ready, or not eligible"
	case !hasRestic(n):
		return "restic is not installed"
	}
	for _, step := range r.plan.Steps {
		if step.Move != nil || !slices.Contains(g.Volumes, step.Volume) {
			continue
		}
		v := n.Volume(step.Volume)
		inUse := len(r.state.VolumeBindingsOn(n.ID, step.Volume)) > 0 || slices.Contains(n.MovingVolumes, step.Volume)
		if inUse || (v != nil && !acceptsRestore(v, step.Job)) {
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
		texts = append(texts, f.Node+": "+wording.Reason(f.Why))
	}
	slices.Sort(texts)
	if len(texts) > listed {
		texts = append(texts[:listed], fmt.Sprint(len(texts)-listed, " more"))
	}
	return cmp.Or(strings.Join(texts, "; "), "none is up")
}
