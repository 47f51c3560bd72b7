package recovery

import (
	"context"
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// AddProblems implements status.Reporter. It tells in the problem of a lost node what Cube will do about it, and
// what it has done. A job that needs a person after all gets a problem of its own, so that this is news.
func (s *Service) AddProblems(ctx context.Context, list []api.Problem) []api.Problem {
	l, state := s.replica.Leadership(), s.replica.Snapshot()
	reader := api.PermissionsFrom(ctx)
	list = withOutcomes(list, failovers(reader, state), state, s.replica.Time())
	if l == nil || len(state.Leases()) == 0 {
		return list
	}
	for i, p := range list {
		if !isAboutLoss(&p) && p.Kind != api.KindCannotStart { // A node that has lost a disk is up, and healthy.
			continue
		}
		isOthers := func(f wording.FailoverAhead) bool { return p.Job != "" && f.Job != p.Job }
		if plans := slices.DeleteFunc(s.plansFor(reader, state, p.NodeID), isOthers); len(plans) > 0 {
			list[i] = wording.WithFailoverAhead(p, state.Node(p.NodeID), plans,
				p.Job == "" && othersWait(state, p.NodeID, plans))
		}
	}
	s.outlooks.Get(l).Range(func(key, value any) bool {
		node, byJob := key.(string), value.(map[string]outlook)
		for _, job := range slices.Sorted(maps.Keys(byJob)) {
			if why := byJob[job].obstacle; why != "" && reader.Sees(job) {
				list = append(list, wording.FailoverBlockedProblem(job, node, state.NodeName(node), why))
			}
		}
		return true
	})
	return list
}

// plansFor returns the failovers from a node that nothing is known to prevent.
func (s *Service) plansFor(reader *api.Permissions, state *fsm.Snapshot, node string) (plans []wording.FailoverAhead) {
	var outlooks map[string]outlook
	if l := s.replica.Leadership(); l != nil {
		value, _ := s.outlooks.Get(l).Load(node)
		outlooks, _ = value.(map[string]outlook)
	}
	for _, l := range state.LeasesOn(node) {
		j := state.FailoverJob(node, l.Volume)
		if !isInTrouble(state, l) || !reader.Sees(j.Name) {
			continue
		}
		o, judged := outlooks[j.Name]
		if !judged { // The alarm may go out first.
			o = outlook{at: s.replica.Time().Add(j.Failover.Wait()), obstacle: s.obstacle(state, node, j)}
		}
		isListed := slices.ContainsFunc(plans, func(p wording.FailoverAhead) bool { return p.Job == j.Name })
		if o.obstacle == "" && !isListed {
			if s.volumes.StandbyStatus(state, state.VolumeAt(node, l.Volume)).Protects() && !o.renewing {
				o.at = time.Time{}
			}
			plans = append(plans, wording.FailoverAhead{Job: j.Name, At: o.at, Renewing: o.renewing})
		}
	}
	return plans
}

// othersWait reports whether a job that isn't in the plans needs a node's data.
func othersWait(state *fsm.Snapshot, node string, plans []wording.FailoverAhead) bool {
	waits := func(name string) bool {
		j := state.Job(name)
		isPlanned := slices.ContainsFunc(plans, func(p wording.FailoverAhead) bool { return p.Job == name })
		return j != nil && !j.Stopped && !isPlanned
	}
	hasVolume := func(b api.VolumeBinding) bool {
		return b.NodeID == node && !b.Borrowed && !b.Use.Unused && waits(b.Job)
	}
	hasPath := func(b api.HostBinding) bool { return !b.Unused && waits(b.Job) }
	return slices.ContainsFunc(state.AllVolumeBindings(), hasVolume) ||
		slices.ContainsFunc(state.HostBindingsOn(node), hasPath)
}

func isAboutLoss(p *api.Problem) bool {
	return p.Kind == api.KindNodeDown || p.Kind == api.KindNodeUnhealthy
}

// failovers returns the restores with which a failover has taken volumes from nodes that haven't got them back.
func failovers(reader *api.Permissions, state *fsm.Snapshot) (done []*api.VolumeMove) {
	for _, m := range state.VolumeMoves() {
		switched := m.Stage == api.MoveSwitched || m.Stage == api.MoveComplete
		if !switched {
			continue
		}
		isUndone := func(o *api.VolumeMove) bool { return o.Volume.Name == m.Volume.Name && o.From == m.To }
		done = slices.DeleteFunc(done, isUndone)
		isRestored := m.IsRestore() && m.Backup.Failover.AtMost > 0 && reader.Sees(m.Backup.Job)
		if isRestored || (m.Promotion == api.PromotionFailover && reader.Sees(m.Volume.Label.Owner)) {
			done = append(done, m)
		}
	}
	return done
}

// withOutcomes says what failovers have lost: in the problem of the node while that is away, and then in that of its
// old copy. A node that has only lost a disk has neither, so its failovers are a problem of their own for a day.
func withOutcomes(list []api.Problem, done []*api.VolumeMove, state *fsm.Snapshot, now time.Time) []api.Problem {
	told := map[*api.VolumeMove]bool{}
	for i, p := range list {
		var own []*api.VolumeMove
		for _, m := range done {
			n := state.Node(m.From)
			isSameAbsence := isAboutLoss(&p) && p.NodeID == m.From && n != nil && !n.StatusAt.After(m.StartedAt)
			isOldCopy := p.Kind == api.KindSpareCopy && p.ID == wording.SpareCopyProblem(m.FromName, &m.Volume).ID
			if isSameAbsence || isOldCopy {
				own = append(own, m)
				told[m] = true
			}
		}
		if len(own) > 0 {
			list[i] = wording.WithFailoverDone(p, own)
		}
	}
	for _, m := range done {
		n := state.Node(m.From)
		if !told[m] && n != nil && !n.StatusAt.After(m.StartedAt) && now.Sub(m.StartedAt) < 24*time.Hour {
			list = append(list, wording.FailedOverProblem(m))
		}
	}
	return list
}
