package jobs

import (
	"context"
	"slices"

	"cube/agent/server/images"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
)

// PlanRevert implements api.History.
func (s *Service) PlanRevert(ctx context.Context, name string, r api.RevertRequest) (*api.RevertPlan, error) {
	leadership, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	if err := s.replica.VerifyLeadership(ctx, leadership); err != nil {
		return nil, err
	}
	plan, warnings, err := s.admitRevert(ctx, name, r, images.ForPlan)
	if err != nil {
		return nil, err
	}
	out := &api.RevertPlan{CheckIndex: plan.Jobs[0].Current.ModifyIndex, Warnings: warnings}
	for _, j := range plan.Jobs {
		one := api.JobRevert{Name: j.Current.Name, From: j.Current.Version, To: j.Target.Version,
			Starts: j.Current.Stopped,
			Diff:   api.DiffJobs(j.Current, j.Target.KeepCounts(j.Current)),
			Losses: s.volumes.Inspect(ctx, s.replica.Snapshot().RevertLosses(j), api.Consent{})}
		if j.Target.Source != nil {
			one.Commit = j.Target.Source.Commit
		}
		out.Jobs = append(out.Jobs, one)
	}
	out.Downtime, err = s.forecastRevert(ctx, plan.Targets())
	return out, err
}

// RevertJob implements api.History.
func (s *Service) RevertJob(ctx context.Context, name string, r api.RevertRequest,
	w api.WriteMeta) (*api.Registered, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	command := revertCommand(name, r)
	plan, warnings, err := s.admitRevert(ctx, name, r, images.ForSubmit)
	if s.replica.HasApplied(w.RequestID) { // This is a retry. Ignore the new plan, which would undo the first attempt.
		return s.replica.WriteJobs(command, w)
	}
	if err != nil {
		return nil, err
	}
	for _, j := range plan.Targets() {
		command.Admitted = append(command.Admitted,
			fsm.AdmittedVersion{Job: j.Name, Version: j.Version, NoRevertTo: j.NoRevertTo})
	}
	out, err := s.replica.WriteJobs(command, w)
	if err != nil {
		return nil, explainRouteError(ctx, err)
	}
	out.Warnings = warnings
	return out, nil
}

// revertCommand returns the command for a request, with nothing admitted yet.
func revertCommand(name string, r api.RevertRequest) *fsm.RevertJob {
	return &fsm.RevertJob{Name: name, To: r.To, Alone: r.Alone, KeepDatabases: r.KeepDatabases,
		DropRestrictions: r.DropRestrictions, CheckIndex: r.CheckIndex, Admitted: []fsm.AdmittedVersion{}}
}

func (s *Service) admitRevert(ctx context.Context, name string, r api.RevertRequest,
	p images.Purpose) (*fsm.RevertPlan, []api.Problem, error) {
	if err := validateVersionName("To", r.To, true); err != nil {
		return nil, nil, err
	}
	plan, err := s.replica.Snapshot().PlanRevert(revertCommand(name, r))
	if err != nil {
		return nil, nil, err
	}
	// A user or script that reverts after a failed run may not know that Cube already has.
	own := plan.Jobs[0]
	if to, _, _, wentBack := reason.RolledBack.Parse(own.Current.Origin); wentBack && r.To == "" &&
		own.Target.Version < to {
		return nil, nil, api.Errorf(api.CodeConflict, "job %q has already gone back to version %d by itself", name, to).
			WithHint("To go further back, run 'cube task revert %s %d'", name, own.Target.Version)
	}
	a := &admission{jobs: plan.Targets(), purpose: p, acceptPublic: r.AcceptPublic,
		acceptHostAccess: r.AcceptHostAccess}
	if err := s.admit(ctx, a); err != nil {
		return nil, nil, err
	}
	return plan, append(s.revertWarnings(ctx, plan), a.warnings...), nil
}

// revertWarnings names what doesn't go back, and what goes back although the user may not expect it.
func (s *Service) revertWarnings(ctx context.Context, plan *fsm.RevertPlan) (found []api.Problem) {
	if plan.Incomplete {
		found = append(found, wording.RunsForgotten(plan.Jobs[0].Current.Name))
	}
	for _, j := range plan.Staying {
		if api.PermissionsFrom(ctx).Sees(j.Name) {
			found = append(found, wording.JobStays(j.Name, j.Why))
		}
	}
	for _, j := range plan.Jobs {
		for _, task := range j.KeptDatabases {
			found = append(found, wording.DatabaseStays(j.Current, task))
		}
		for _, secret := range j.KeptSecrets {
			found = append(found, wording.PasswordKept(j.Current.Name, secret))
		}
		if j.KeptRestrictions {
			found = append(found, wording.RestrictionsKept(j.Current.Name))
		}
		found = slices.Concat(found,
			wording.LostRestrictions(j.Current, j.Target),
			wording.RevertWarnings(j.Current, j.Target),
			wording.ScaleWarnings(s.replica.Snapshot().Versions(j.Current.Name), j.Target, "revert"),
			wording.StartOverWarnings(j.Current, j.Target),
			s.volumes.SeedsNotReverted(ctx, j.Current, j.Target))
	}
	return found
}
