package volumes

import (
	"context"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
)

// CheckRestore adds to the state's own checks of a restore, an import or a recovery. It refuses one that takes along
// a volume that isn't the caller's, or that would leave an instance unable to run.
func (s *Service) CheckRestore(ctx context.Context, state *fsm.Snapshot,
	c *fsm.RestoreVolume) (fsm.Relocation, error) {
	r, err := state.PlanRestore(c)
	return r, s.checkRelocation(ctx, state, r, c.From, err)
}

// checkRelocation takes the results of a plan. It also asks the new node for the images that are in no registry.
func (s *Service) checkRelocation(ctx context.Context, state *fsm.Snapshot, r fsm.Relocation, from string,
	refusal error) error {
	p, to := api.PermissionsFrom(ctx), state.Node(r.To)
	instances := slices.Clone(r.Instances)
	if err := checkPlacement(p, state, r, refusal); err != nil || to == nil || from == r.To {
		return err
	}
	image := s.MissingImage(ctx, to, instances)
	if image == "" {
		return nil
	}
	if slices.ContainsFunc(instances, func(i model.TaskOfJob) bool { return !p.Sees(i.Job.Name) }) {
		return api.Errorf(api.CodeConflict, "node %s lacks an image that the volume's users need: ask an operator", to.Name)
	}
	return api.Errorf(api.CodeConflict, "%s", wording.LacksLocalImage("node "+to.Name+" doesn't have", image))
}

// checkPlacement takes the results of a plan. A lack of rights comes first, because the error may name other volumes.
func checkPlacement(p *api.Permissions, s *fsm.Snapshot, r fsm.Relocation, refusal error) error {
	if len(r.Volumes) == 0 {
		return refusal
	}
	gathered := false
	for _, v := range r.Volumes[1:] {
		if v.Home().NodeID == r.To {
			gathered = true
			continue
		}
		views := viewsNamed(p, s, v.Name)
		i := slices.IndexFunc(views, func(view *api.VolumeView) bool { return view.NodeID == v.Home().NodeID })
		if i < 0 {
			return api.Errorf(api.CodeForbidden, "volume %s must stay with a volume that you can't see: ask an operator", r.Volumes[0].Name)
		}
		if err := authorizeVolume(p, api.CapRun, views[i]); err != nil {
			return err
		}
	}
	if refusal != nil || gathered { // If some are there already, no other node would do.
		return refusal
	}
	return checkInstancesFit(p, s, r)
}

func checkInstancesFit(p *api.Permissions, s *fsm.Snapshot, r fsm.Relocation) error {
	to := s.Node(r.To)
	set := &scheduler.VolumeSet{
		Instances: slices.DeleteFunc(r.Instances, func(i model.TaskOfJob) bool { return i.Job.Stopped }),
		RulesOut: func(n *api.Node) api.Reason {
			if n.ID != to.ID {
				return reason.TogetherOn.New(to.Name)
			}
			return ""
		}}
	if len(set.Instances) == 0 {
		return nil
	}
	for _, v := range r.Volumes {
		set.Volumes = append(set.Volumes, v.Name)
	}
	scheduler.PlaceVolumes(s, []*scheduler.VolumeSet{set})
	i := slices.IndexFunc(set.Refusals, func(f scheduler.NodeRefusal) bool { return f.Node.ID == to.ID })
	if i < 0 {
		return nil
	}
	why := wording.Reason(set.Refusals[i].Why)
	if slices.ContainsFunc(set.Instances, func(i model.TaskOfJob) bool { return !p.Sees(i.Job.Name) }) {
		why = "for details, ask an operator"
	}
	return api.Errorf(api.CodeConflict, "the instances that use volume %s could not run on node %s (%s). Choose another node, or make room there, or first change or stop their job", r.Volumes[0].Name, to.Name, why)
}
