package status

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/api/problemkind"
	"cube/fsm"
)

const (
	// manualWork is how long a person may take over maintenance, a paused update, or the preparation of a reboot.
	manualWork = time.Hour
	// startupTime is how long instances have to come back after a planned reboot, or in a stop-first update.
	startupTime = 2 * time.Minute
	// serverRestart is how long a server may be away after a clean shutdown. Servers can't be drained, so a clean
	// shutdown is the only sign that a reboot is planned.
	serverRestart = 3 * time.Minute
)

// isPlanned reports whether a problem is an expected effect of work that a user has begun. It returns false once that
// work takes too long.
func isPlanned(s *fsm.Snapshot, p *api.Problem, now time.Time) bool {
	age := now.Sub(cmp.Or(p.Since, now))
	moves := func() bool { return age < api.RebootTime && movesVolume(s, p.Job) }
	switch n := s.Node(p.NodeID); problemkind.Of(p.Kind).Excuse {
	case problemkind.ManualWork:
		return age < manualWork
	case problemkind.ServerRestart:
		return p.Planned && age < serverRestart
	case problemkind.Drain:
		return n != nil && n.Drain != nil && age < api.RebootTime
	case problemkind.Absence:
		return isPlannedAbsence(n, age, now)
	case problemkind.EngineUpgrade:
		return isPlannedAbsence(n, age, now) && age < api.RebootTime
	case problemkind.VolumeMove:
		return moves()
	case problemkind.MoveOrUpdate:
		return moves() || (age < startupTime && isBetweenVersions(s, p.Job, p.Since))
	}
	return false
}

func movesVolume(s *fsm.Snapshot, job string) bool {
	for b := range s.VolumeBindings(job, "") {
		n := s.Node(b.NodeID)
		if n == nil || n.Status == api.NodeDown {
			continue
		}
		if slices.Contains(n.MovingVolumes, b.Volume) {
			return true
		}
	}
	return false
}

// isBetweenVersions reports whether a job's routes only fail because its deployment has had no healthy instance.
// That includes a deployment that has succeeded since the problem began, because the edges notice it with a delay.
func isBetweenVersions(s *fsm.Snapshot, job string, since time.Time) bool {
	d := s.Deployment(job)
	if d == nil {
		return false
	}
	justEnded := d.Status == api.DeploymentSuccessful && d.ModifiedAt.After(since)
	if !d.Status.Active() && !justEnded {
		return false
	}
	hasOtherCause := func(f api.RouteFailure) bool { return f.Cause != api.OutcomeNoInstance }
	return !slices.ContainsFunc(s.RouteFailures(job), hasOtherCause)
}

func isPlannedAbsence(n *api.Node, age time.Duration, now time.Time) bool {
	down := n.Status == api.NodeDown
	switch {
	case n.Drain == nil:
		return !down && hasJustRebooted(n, now)
	case !n.Drain.Reboot:
		return !n.Drain.Active() && age < api.RebootTime
	case down:
		return expectsReboot(n, n.StatusAt) && now.Sub(n.StatusAt) < api.RebootTime
	}
	return expectsReboot(n, now)
}

// isPlannedReboot reports whether a problem is that of a machine in an announced reboot that has not overrun.
func isPlannedReboot(s *fsm.Snapshot, p *api.Problem) bool {
	n := s.Node(p.NodeID)
	if n == nil || p.Object != api.ProblemNode || !p.Planned {
		return false
	}
	return n.Drain == nil || n.Drain.Reboot
}

// expectsReboot reports whether a reboot was announced for the node at most manualWork before the given time. The
// limit keeps a forgotten drain from hiding a crash days later.
func expectsReboot(n *api.Node, at time.Time) bool {
	return n.AwaitsReboot() && !at.Before(n.Drain.StartedAt) && at.Sub(n.Drain.StartedAt) < manualWork
}

func hasJustRebooted(n *api.Node, now time.Time) bool { return now.Sub(n.RebootedAt) < startupTime }

// expectsOutage reports whether the reboots that users have announced will leave too few servers for a quorum.
func (s *Service) expectsOutage(snapshot *fsm.Snapshot, c *api.ClusterStatus, now time.Time) bool {
	rebooting := 0
	for _, server := range c.Servers {
		if !server.Voter {
			continue
		}
		if n := snapshot.Node(s.nodeOf(snapshot, &server)); n != nil && expectsReboot(n, now) {
			rebooting++
		}
	}
	return rebooting > (c.Voters-1)/2
}
