package recovery

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// atOnce limits the writes of a pass. The guard waits several seconds in each for the machine to answer.
const atOnce = 16

// pass does what can be done of a plan right now, and leaves in the plan what is still to do. It remembers nothing: the
// state has the restores, and the next plan has the rest.
type pass struct {
	*Service
	plan  *api.NodeRecovery
	write api.WriteMeta
	since time.Time                   // see fsm.Recovery
	lost  map[string]api.FailoverLoss // by volume; empty for a user
}

// keepAccepted blocks the steps that would lose more than the user has seen.
func (p *pass) keepAccepted(accepted []api.AcceptedStep) {
	for i := range p.plan.Steps {
		step := &p.plan.Steps[i]
		covers := func(a api.AcceptedStep) bool {
			return a.Volume == step.Volume && a.Action == step.Action && !step.Until.Before(a.Until)
		}
		if step.Acts() && step.Move == nil && !slices.ContainsFunc(accepted, covers) {
			step.Block("its plan has changed")
		}
	}
}

// leased returns the volumes that the plan gives up, and whose leases are in one of the given states.
func (p *pass) leased(states ...fsm.LeaseState) (volumes []string) {
	snapshot := p.replica.Snapshot()
	for _, step := range p.plan.Steps {
		if step.Acts() && slices.Contains(states, snapshot.Lease(p.plan.NodeID, step.Volume).State) {
			volumes = append(volumes, step.Volume)
		}
	}
	return volumes
}

// checkSilent refuses to fence a machine that a user only believes to be off.
func (p *pass) checkSilent(ctx context.Context) error {
	held := p.leased(fsm.LeaseHeld)
	if len(held) == 0 {
		return nil
	}
	if _, ok := p.leases.AwaitSilence(ctx, p.plan.NodeID, held, 0); !ok {
		return api.Errorf(api.CodeConflict, "%s still renews the lease of volume %s, so its machine is on. Start its agent, or switch it off", p.plan.NodeName, held[0])
	}
	return nil
}

func (p *pass) carryOut(ctx context.Context) error {
	failedJobs := p.blockFailedRestores()
	if volumes := p.leased(fsm.LeaseHeld, fsm.LeaseFenced); len(volumes) > 0 {
		if err := p.leases.Fence(ctx, p.plan.NodeID, volumes); err != nil {
			return err
		}
	}
	starts := func(s *api.RecoveryStep) bool { return s.Moves() && s.Move == nil }
	refusal := p.forEach(ctx, starts, p.startRestore, failedJobs)
	if refusal != nil && len(p.restores()) == 0 { // The machine may have turned out to be running.
		return refusal
	}
	// The releases come last, so that their instances follow the restored volumes.
	if isRestoring(p.replica.Snapshot(), p.plan.NodeID) {
		return nil
	}
	for i := range p.plan.Steps {
		if step := &p.plan.Steps[i]; step.Releases() && failedJobs[step.Job] != "" { // The job couldn't start anyway.
			step.Block("it must stay with volume " + failedJobs[step.Job])
		}
	}
	_ = p.forEach(ctx, (*api.RecoveryStep).Releases, p.release, failedJobs) // The steps have the errors.
	p.plan.Steps = slices.DeleteFunc(p.plan.Steps, func(s api.RecoveryStep) bool { return s.Releases() })
	return ctx.Err()
}

// restores returns those that have begun for this recovery, oldest first.
func (p *pass) restores() []*api.VolumeMove {
	return slices.DeleteFunc(slices.Clone(p.replica.Snapshot().VolumeMoves()), func(m *api.VolumeMove) bool {
		return !recovers(m) || m.From != p.plan.NodeID || (m.StartedAt.Before(p.since) && !m.Cancelable())
	})
}

// blockFailedRestores returns a volume of each job whose restore has failed.
func (p *pass) blockFailedRestores() (byJob map[string]string) {
	byJob = map[string]string{}
	for _, m := range p.restores() {
		for i := range p.plan.Steps {
			step := &p.plan.Steps[i]
			if m.Failure != "" && step.Volume == m.Volume.Name && step.Move == nil {
				step.Block("the restore failed: " + wording.Reason(m.Failure))
				byJob[step.Job] = step.Volume
			}
		}
	}
	return byJob
}

// forEach carries out the selected steps, and blocks those that fail. It returns a refusal of the guard, or nil.
func (p *pass) forEach(ctx context.Context, selects func(*api.RecoveryStep) bool,
	do func(context.Context, *api.RecoveryStep) error, failedJobs map[string]string) (refusal error) {
	errs := make([]error, len(p.plan.Steps))
	var running errgroup.Group
	running.SetLimit(atOnce)
	for i := range p.plan.Steps {
		if step := &p.plan.Steps[i]; selects(step) {
			running.Go(func() error {
				errs[i] = do(ctx, step)
				return nil
			})
		}
	}
	_ = running.Wait() // errs has the errors.
	for i, err := range errs {
		if err == nil {
			continue
		}
		step := &p.plan.Steps[i]
		step.Block(err.Error())
		failedJobs[step.Job] = step.Volume
		if api.CodeOf(err) == api.CodeDataLoss {
			refusal = cmp.Or(refusal, err)
		}
	}
	return refusal
}

func (p *pass) startRestore(ctx context.Context, step *api.RecoveryStep) (err error) {
	if step.Action == api.RecoverPromote {
		promote := &fsm.PromoteStandby{Volume: step.Volume, Promotion: api.PromotionAccepted}
		_, err = p.replica.Apply(promote, replica.UserOrigin(auditlog.About(p.write, step.Volume, "")))
		for _, m := range p.restores() {
			if err == nil && m.Volume.Name == step.Volume {
				step.Move = m
			}
		}
		return err
	}
	request := api.VolumeRestoreRequest{To: step.To, LostNode: p.plan.NodeID, NotBefore: step.Until,
		Instance: step.BackupOf, At: step.At, Backup: cmp.Or(step.Backup, "latest"), Failover: p.lost[step.Volume]}
	step.Move, err = p.backups.RestoreVolume(ctx, api.NamespaceOf(step.Job)+":"+step.Volume, request, p.write)
	return err
}

func (p *pass) release(ctx context.Context, step *api.RecoveryStep) error {
	_, err := p.volumes.ReleaseVolume(ctx, step.Volume, api.VolumeLocation{Node: p.plan.NodeID}, p.write)
	return err
}

func (p *pass) releaseLocks() error {
	if len(p.plan.Locked) == 0 || isRestoring(p.replica.Snapshot(), p.plan.NodeID) {
		return nil
	}
	p.plan.Locked = nil
	w := auditlog.About(p.write, p.plan.NodeName, auditlog.Fields("id", p.plan.NodeID))
	_, err := p.replica.Apply(&fsm.ReleaseWriteLocks{Node: p.plan.NodeID}, replica.UserOrigin(w))
	return err
}
