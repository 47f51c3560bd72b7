package recovery

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/backoff"
	"cube/internal/lib/share"
)

const (
	// lookInterval is how soon the leader notices that the writers on a broken node have stopped answering.
	lookInterval = 5 * time.Second
	// The pause after an attempt that has left something undone doubles, because each lists or downloads backups.
	firstRetry, maxRetry = 5 * time.Second, 2 * time.Minute
)

// failover recovers the volumes of one node's jobs. Its fields only delay it, so a new leader can start without them.
type failover struct {
	*Service
	node     string
	outlooks *sync.Map // map[string]outlook by node ID
	logger   hclog.Logger

	outOfOrder map[string]time.Time // by job: since when; see fsm.Snapshot.IsOutOfOrder
	refused    map[string]string    // by job: why the last attempt didn't recover it
	attempts   int
	attempted  time.Time // when the last one began
	retryAt    time.Time
}

// outlook is what will become of a job on a node that is in trouble. The zero value means that it is being recovered.
type outlook struct {
	at       time.Time // when the wait ends
	renewing bool      // its writers may still be at work
	obstacle string    // why it needs a person
}

func (f *failover) publish(byJob map[string]outlook) {
	if byJob == nil {
		f.outlooks.Delete(f.node)
	} else {
		f.outlooks.Store(f.node, byJob)
	}
}

// isInTrouble reports whether a volume waits for a node that is down or out of order, although its job should run.
func isInTrouble(state *fsm.Snapshot, l fsm.Lease) bool {
	j, n := state.FailoverJob(l.NodeID, l.Volume), state.Node(l.NodeID)
	if j == nil || j.Stopped || n == nil || state.Held() {
		return false
	}
	return n.Status == api.NodeDown || state.IsOutOfOrder(n.ID, j)
}

// step recovers the jobs whose wait is over. It reports whether any is still in trouble.
func (f *failover) step(ctx context.Context) bool {
	state := f.replica.Snapshot()
	volumes := map[*api.Job][]string{}
	for _, l := range state.LeasesOn(f.node) {
		if isInTrouble(state, l) {
			j := state.FailoverJob(f.node, l.Volume)
			volumes[j] = append(volumes[j], l.Volume)
		}
	}
	outlooks := map[string]outlook{}
	due, outOfOrder := map[string]time.Time{}, map[string]time.Time{}
	for j, names := range volumes {
		if state.IsOutOfOrder(f.node, j) {
			outOfOrder[j.Name] = api.Earliest(f.outOfOrder[j.Name], f.replica.Time())
		}
		o, stopped := f.judge(ctx, state, j, names, outOfOrder[j.Name])
		if o == (outlook{}) {
			due[j.Name] = stopped
			o.obstacle = f.refused[j.Name]
		}
		outlooks[j.Name] = o
	}
	f.outOfOrder = outOfOrder
	f.publish(outlooks)
	if len(due) > 0 && !isRestoring(state, f.node) && !f.replica.Time().Before(f.retryAt) {
		f.attempt(ctx, due)
	}
	return len(volumes) > 0
}

// judge returns the zero outlook if a job's wait is over, along with the last moment at which it can have written.
func (f *failover) judge(ctx context.Context, state *fsm.Snapshot, j *api.Job, volumes []string,
	outOfOrder time.Time) (o outlook, stopped time.Time) {
	o.obstacle = f.obstacle(state, f.node, j)
	if o.obstacle != "" {
		return o, stopped
	}
	now, wait := f.replica.Time(), j.Failover.Wait()
	if state.Node(f.node).AwaitsReboot() {
		wait = max(wait, api.RebootTime)
	}
	away, stopped := now.Sub(outOfOrder), outOfOrder
	if outOfOrder.IsZero() {
		away = f.leases.Silence(ctx, f.node, volumes, 0)
		stopped = f.leases.FrozenAt(away)
	}
	l := state.Lease(f.node, volumes[0])
	switch {
	case l.State != fsm.LeaseHeld || away >= wait:
		return o, api.Earliest(l.Frozen, stopped)
	case outOfOrder.IsZero() && away < now.Sub(state.Node(f.node).StatusAt) && away < api.LeaseTerm/2:
		o.renewing = true
	default:
		o.at = now.Add(wait - away)
	}
	return o, stopped
}

// attempt makes one pass for the given jobs, each with the last moment at which it can have written.
func (f *failover) attempt(ctx context.Context, due map[string]time.Time) {
	if f.turns.Wait(ctx, f.node, share.Each(1)) != nil {
		return
	}
	defer f.turns.Release(f.node, 1)
	// Report a restore that has failed before repeating it.
	p := &pass{Service: f.Service, since: f.attempted, lost: map[string]api.FailoverLoss{},
		write: api.WriteMeta{Who: api.LoopAuthor("failover")}}
	f.attempted = f.replica.Time()
	var err error
	p.plan, err = f.backups.PlanNodeRecovery(ctx, f.node, slices.Collect(maps.Keys(due)))
	if err == nil {
		f.keepConsented(p, due)
		err = p.carryOut(ctx)
	}
	f.refused = map[string]string{}
	if err != nil {
		f.logger.Warn("failed to fail over, retrying", "node", f.replica.Snapshot().NodeName(f.node), "error", err)
		for job := range due {
			if api.CodeOf(err) != api.CodeBusy || f.attempts > 2 {
				f.refused[job] = err.Error()
			}
		}
	} else {
		for _, step := range slices.Backward(p.plan.Steps) {
			if step.Action == api.RecoverBlocked && (!step.Follows || f.refused[step.Job] == "") {
				f.refused[step.Job] = wording.VolumeNotRecovered(step.Volume, step.Problem)
			}
		}
	}
	if err != nil || len(f.refused) > 0 {
		f.retryAt = f.replica.Time().Add(backoff.Delay(firstRetry, maxRetry, f.attempts))
		f.attempts++
	}
}

// keepConsented blocks all steps of a job if its key doesn't cover one of them, and gives the consent for the rest.
func (f *failover) keepConsented(p *pass, due map[string]time.Time) {
	state, blockers := f.replica.Snapshot(), map[string]string{}
	lost := map[string]time.Duration{}
	for i := range p.plan.Steps {
		step := &p.plan.Steps[i]
		var why string
		lost[step.Volume], why = lossOf(state, f.node, step, due[step.Job])
		if why != "" {
			step.Block(why)
		}
		if step.Action == api.RecoverBlocked {
			blockers[step.Job] = step.Volume
		}
	}
	for i := range p.plan.Steps {
		step := &p.plan.Steps[i]
		if !step.Acts() {
			continue
		}
		if blocker := blockers[step.Job]; blocker != "" {
			step.Block("it must stay with volume " + blocker)
			step.Follows = true
			continue
		}
		p.lost[step.Volume] = api.FailoverLoss{Until: due[step.Job].UTC(), AtMost: lost[step.Volume]}
		p.write.Consent.Loss = append(p.write.Consent.Loss, step.Consent())
	}
}

// lossOf returns how many writes a step gives up at most, or why that takes a person.
func lossOf(state *fsm.Snapshot, node string, step *api.RecoveryStep,
	stopped time.Time) (lost time.Duration, why string) {
	j, n := state.FailoverJob(node, step.Volume), state.Node(node)
	switch {
	case !step.Acts():
		return 0, ""
	case j == nil || n == nil:
		return 0, "its job has changed"
	case step.Doubt != "":
		return 0, step.Doubt
	case step.Action == api.RecoverRestore:
		lost = stopped.Sub(api.Latest(step.Until, step.Unchanged))
	case !isWritten(state, node, step.Volume):
		return 0, ""
	case !step.WasEmpty:
		return 0, "it has files, but no backup"
	default: // It was empty when its node last looked.
		lost = api.FingerprintInterval
		if n.Status == api.NodeDown {
			_, silence := state.Settings().Scheduling.GracePeriods()
			lost += stopped.Sub(n.StatusAt.Add(-silence))
		}
	}
	if lost > j.Failover.LossLimit() {
		return 0, wording.LossAboveLimit(lost, j.Failover.LossLimit())
	}
	return max(lost, time.Second), ""
}

// isWritten reports whether any task may write to a volume. Otherwise, it only has its seed.
func isWritten(state *fsm.Snapshot, node, volume string) bool {
	return len(writersOf(state, node, volume)) > 0
}

func writersOf(state *fsm.Snapshot, node, volume string) (tasks []*api.Task) {
	for _, b := range state.VolumeBindingsOn(node, volume) {
		for t, r := range state.Job(b.Job).ForSlot(b.Slot).WrittenVolumes() {
			if r.Source == volume {
				tasks = append(tasks, t)
			}
		}
	}
	return tasks
}
