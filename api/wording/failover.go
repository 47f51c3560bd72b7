package wording

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

// The functions up to NoRoomForFailover return api.FailoverForecast.Lacks.

// NoFailoverKey says where the key goes.
func NoFailoverKey(j *api.Job) string {
	if j.IsCompose() {
		return "it has no failover. In a Compose file, add x-cube: {failover: {}} at the top"
	}
	return "it has no failover {} block"
}

// FailoverNeeds describes a cluster with too few servers, or without a store.
func FailoverNeeds(voters, stores int) string {
	var lacks []string
	if voters < api.FailoverServers {
		lacks = append(lacks, fmt.Sprintf("%d servers, and the cluster has %d", api.FailoverServers, voters))
	}
	if stores == 0 {
		lacks = append(lacks, "a store for backups in the cluster's settings")
	}
	return "failover needs " + strings.Join(lacks, ". It also needs ")
}

// WritesOutsideVolumes describes data that Cube doesn't manage.
func WritesOutsideVolumes(kind, name string) string {
	return "the job writes to the " + kind + " " + name + ", which only a person may give up"
}

// WriterCannotFreeze describes a volume with a writer from another job; see api.Task.CanFreeze.
func WriterCannotFreeze(volume string) string {
	return "a task that writes to volume " + volume + " is no Docker container, so it can't be frozen"
}

// LeaseNotEnforced describes a node that has not promised to freeze a volume's writers. n may be nil.
func LeaseNotEnforced(n *api.Node, name string) string {
	if n != nil && n.Attributes[api.AttributeLease] == "" {
		return "node " + name + " can't freeze containers. That takes a current agent, which runs as root beside Docker"
	}
	return "node " + name + " has not confirmed yet that it can freeze the job's containers"
}

// BackupUnfit describes a volume whose latest good backup is missing, a dump, or too old.
func BackupUnfit(volume string, good *api.VolumeBackupStatus, atRisk, limit time.Duration) string {
	switch {
	case good == nil:
		return "volume " + volume + " has no good backup"
	case good.Dump:
		return "the backup of volume " + volume + " is a dump, which a person has to load"
	}
	return VolumeNotRecovered(volume, LossAboveLimit(atRisk, limit))
}

// LacksLocalImage describes an image that is in no registry. who is the subject and its verb.
func LacksLocalImage(who, image string) string {
	return who + " the image " + image + ", which was built or loaded by hand. Upload it with 'cube image push " + image + "', and use that"
}

// NoRoomForFailover describes an outage with the outcome api.LossStuck.
func NoRoomForFailover(o api.Outage) string {
	return outageTask(o) + " can't run elsewhere" + whyNoNode(o.Lacks)
}

// FailoverWarnings warns about each job with the key, unless the cluster lacks nothing for it.
func FailoverWarnings(jobs []*api.Job, missing string) (warnings []api.Problem) {
	for _, j := range jobs {
		if j.FailsOver() && missing != "" {
			warnings = append(warnings, JobWarning(j.Name, "nothing is frozen or recovered by itself: "+missing,
				"See 'cube docs failover'."))
		}
	}
	return warnings
}

// failoverLines says which jobs come back by themselves, and what the first of the others lacks.
func failoverLines(all []api.FailoverForecast) (lines []string) {
	lacks := ""
	for _, f := range all {
		for _, s := range f.Standbys {
			lines = append(lines, standbyLine(s))
		}
		if f.Lacks != "" {
			lacks = cmp.Or(lacks, f.Job+" needs a person, because "+f.Lacks+".")
			continue
		}
		if f.After == 0 {
			continue
		}
		loss := "" // An empty volume may just have got its first files.
		if f.AtMost > 0 {
			loss = ", and loses up to " + durationRoundedUp(f.AtMost) + " of writes"
		}
		lines = append(lines, fmt.Sprintf("%s comes back by itself after %s and the restore%s.", f.Job,
			brief.Duration(f.After), loss))
	}
	return appendNew(shortened(lines, "job"), lacks)
}

// LossAboveLimit says why a volume's backup is too old for a failover.
func LossAboveLimit(lost, limit time.Duration) string {
	return "it would lose up to " + durationRoundedUp(lost) + " of writes, and max_loss is " + brief.Duration(limit)
}

// VolumeNotRecovered names the volume that a reason is about.
func VolumeNotRecovered(volume, why string) string {
	return "volume " + volume + " needs a decision: " + strings.ReplaceAll(why, "\n", " ")
}

// FailoverUnreadyProblem describes a job with the key that would not come back by itself.
func FailoverUnreadyProblem(job, node, lacks string) api.Problem {
	p := jobProblem(api.KindFailoverUnready, job, "Would not come back by itself",
		"If "+node+" died, it would need a person: "+lacks, "See 'cube docs failover'.")
	p.ID = p.Kind + "/" + job
	return p
}

// FailoverBlockedProblem describes a job with the key that waits for a person.
func FailoverBlockedProblem(job, nodeID, node, why string) api.Problem {
	p := jobProblem(api.KindFailoverBlocked, job, "Can't come back by itself", "Its data is on "+node+", and "+why,
		"Cube keeps trying, so remove that cause, or bring the machine back. "+LostMachineAdvice(node)+".")
	p.ID = p.Kind + "/" + job + "/" + nodeID
	return p
}

// FailoverAhead is a job that Cube is going to recover.
type FailoverAhead struct {
	Job      string
	At       time.Time // zero once it has begun
	Renewing bool      // its node still renews the lease, so At is unknown
}

// WithFailoverAhead replaces the advice for a node's problem. It keeps it if other jobs wait for the node too.
func WithFailoverAhead(p api.Problem, n *api.Node, plans []FailoverAhead, othersWait bool) api.Problem {
	rest := ""
	if othersWait {
		rest = " Other jobs need you. " + p.Hint
	} else if n.Status == api.NodeDown && n.PublicEdge() && len(n.EdgeRecords) == 0 {
		rest = " " + LeaveDNS
	}
	var jobs []string
	var last FailoverAhead
	for _, plan := range plans {
		jobs = append(jobs, plan.Job)
		last.At = api.Latest(last.At, plan.At)
		last.Renewing = last.Renewing || plan.Renewing
	}
	names := brief.List(jobs, maxLossNames)
	switch {
	case last.Renewing:
		p.Hint = "Start the node's agent. Its machine is still on, so " + names + " may be taking writes there, and Cube doesn't fail over."
	case last.At.IsZero():
		p.Hint = "Wait. Cube is recovering " + names + " on another machine."
	default:
		p.Hint = "Wait. Unless the node works again by " + last.At.UTC().Format("15:04:05 MST") + ", Cube recovers " + names + " on another machine."
	}
	p.Hint += rest
	return p
}

// FailedOverProblem describes a failover from a node that has stayed up.
func FailedOverProblem(m *api.VolumeMove) api.Problem {
	summary := "Volume has switched to its standby"
	if m.IsRestore() {
		summary = "Volume was recovered from its backup"
	}
	return WithFailoverDone(rated(api.Problem{Kind: api.KindFailedOver, Job: m.Volume.Label.Owner, NodeID: m.From,
		Object: api.ProblemVolume, Name: m.Volume.Name, Summary: summary,
		Reason: "Its directory on " + m.FromName + " was out of use.", Hint: "Check the disks of " + m.FromName + "."}),
		[]*api.VolumeMove{m})
}

// WithFailoverDone adds to a problem what the given restores have lost.
func WithFailoverDone(p api.Problem, done []*api.VolumeMove) api.Problem {
	var parts []string
	for _, m := range done {
		if !m.IsRestore() {
			parts = append(parts, m.Volume.Name+" from its standby on "+m.ToName+", which has every commit")
			continue
		}
		loss := m.Backup.Failover
		parts = append(parts, fmt.Sprintf("%s on %s, which may lack up to %s of writes since %s", m.Volume.Name,
			m.ToName, durationRoundedUp(loss.AtMost), loss.Until.Add(-loss.AtMost).UTC().Format("15:04:05 MST")))
		if m.Backup.Replace {
			parts[len(parts)-1] += " (the old copy there is in the trash)"
		}
	}
	if more := len(parts) - maxMessageSites; more > 0 {
		parts = append(parts[:maxMessageSites], fmt.Sprintf("and %d more", more))
	}
	p.Outcome = "Cube has recovered " + strings.Join(parts, "; ") + "."
	p.Reason += " " + p.Outcome
	return p
}

// FreezeRisk is for a cluster whose servers have no spare, and that has leases.
const FreezeRisk = "Losing another server now would freeze the jobs with failover."
