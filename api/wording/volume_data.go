package wording

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

// VolumeBackupProblem describes the worst fault of a volume's backups. ok is false if they need no attention.
func VolumeBackupProblem(d *api.VolumeData, now time.Time) (_ api.Problem, ok bool) {
	fault, store := api.WorstBackupFault(d.Backups, now)
	if store == nil {
		return api.Problem{}, false
	}
	p := rated(api.Problem{ID: "backup/" + d.NodeID + "/" + d.Volume, Kind: "backup-" + string(fault),
		Job: d.Job, NodeID: d.NodeID,
		Object: api.ProblemVolume, Name: d.Volume})
	what := "volume " + d.Volume + " on " + d.NodeName
	backUp := "'cube volume backup now " + d.Arguments() + "'"
	switch fault {
	case api.BackupStartedOver:
		p.Summary = "Database has started over"
		p.Reason = "PostgreSQL in " + what + " is not the database that was backed up, and gets no backups until you decide"
		p.Hint = StartedOverAdvice(d)
	case api.BackupRolledBack:
		p.Summary = "Volume has older data than its backup"
		p.Reason = fmt.Sprintf("The disk with %s has gone back in time, as from a snapshot. %s has its data up to %s. Those backups are kept, and no new ones are made, until you decide.", what, store.To, formatMoment(store.Newer))
		if store.WritersStopped {
			p.Reason += " The instances that write to the volume are stopped until then."
		}
		p.Hint = RolledBackAdvice(d)
		if d.LostNode == "" {
			return p, true
		}
	case api.BackupDamaged:
		p.Summary = "Backup is damaged"
		p.Reason = fmt.Sprintf("The backups of %s can't be read back from %s: %s", what, store.To, store.Damage)
		p.Hint = "Check the store's disk, then run " + backUp + " for a new, full backup."
	case api.BackupFailed:
		p.Summary = "Backup failed"
		p.Reason = fmt.Sprintf("The latest backup of %s to %s failed: %s", what, store.To, store.Error)
		p.Hint = "Cube keeps retrying. Once you have fixed the cause, run " + backUp + "."
		if !store.LastGood.IsZero() && !store.Has(api.BackupOverdue, now) {
			p.Severity = api.SeverityWarning
		}
	case api.BackupBehind:
		p.Summary = "Continuous backup is behind"
		p.Reason = fmt.Sprintf("The latest writes to %s are not in %s: %s", what, store.To, store.Log.Error)
		p.Hint = "Cube keeps retrying. To check a fix, run " + backUp + "."
	default:
		p.Summary = "Backup is overdue"
		p.Reason = fmt.Sprintf("A backup of %s to %s is due every %s", what, store.To, brief.Duration(store.Every))
		p.Hint = "To see what holds it up, run " + backUp + "."
	}
	p.Reason = strings.TrimSuffix(p.Reason, ".")
	if d.LostNode != "" {
		p.Reason, _, _ = strings.Cut(p.Reason, ". To ") // The advice in an earlier error needs the machine.
		p.Hint = LostMachineAdvice(d.LostNode) + "."
	}
	good := api.LastGoodBackup(d.Backups)
	if good == nil {
		p.Reason += ". The volume has no good backup."
		return p, true
	}
	p.Reason += ". The last good backup is from " + good.LastGood.UTC().Format("2006-01-02 15:04 MST") + logEnd(d)
	if d.Lost && d.LostNode == "" {
		p.Hint = "If the data is permanently lost, run '" + d.RestoreCommand() + "'."
	}
	return p, true
}

// LogGapProblem describes a recent gap in a database's continuous backup. Nothing can repair it, so it ends by itself.
func LogGapProblem(d *api.VolumeData, now time.Time) (_ api.Problem, ok bool) {
	for _, store := range d.Backups {
		if store.Log != nil && now.Sub(store.Log.Gap) < time.Hour {
			return rated(api.Problem{Kind: api.KindBackupGap, Job: d.Job, NodeID: d.NodeID, Object: api.ProblemVolume,
				Name: d.Volume, Summary: "Continuous backup has a gap",
				Reason: fmt.Sprintf("Some moments before %s can't be restored from %s.", formatMoment(store.Log.Gap), store.To),
				Hint:   "To see what can be restored, run 'cube volume backup list'. This notice ends after an hour."}), true
		}
	}
	return api.Problem{}, false
}

// NoStoreProblem describes a volume that should be backed up, in a cluster without a store.
func NoStoreProblem(b *api.VolumeBinding) api.Problem {
	return rated(api.Problem{ID: "backup/" + b.NodeID + "/" + b.Volume, Kind: "no-backup-store", Job: b.Job,
		Object: api.ProblemVolume, Name: b.Volume, Summary: "Volume gets no backups",
		Reason: "Job " + b.Job + " asks for backups, but the cluster has no store.",
		Hint:   "Add a backup block to the cluster's settings with 'cube settings apply'."})
}

// NoStoreWarning says that a run creates volumes which get no backups.
func NoStoreWarning(job string, volumes []string) api.Problem {
	what := "Volume " + volumes[0] + " gets"
	if len(volumes) > 1 {
		what = "Volumes " + brief.List(volumes, 5) + " get"
	}
	return JobWarning(job, what+" no backups, because the cluster has no store: see 'cube docs volume-backups'", "")
}

// StartedOverAdvice names the ways out of api.BackupStartedOver.
func StartedOverAdvice(d *api.VolumeData) string {
	return fmt.Sprintf("If its image or PGDATA has changed, change that back. If its files are gone, run 'cube volume restore %[1]s latest'. To keep the new database and let the old one's backups expire, run 'cube volume backup now -accept-loss %[2]s %[1]s'.", d.Arguments(), d.Volume)
}

// RolledBackAdvice names the ways out of api.BackupRolledBack.
func RolledBackAdvice(d *api.VolumeData) string {
	return fmt.Sprintf("To go on with the backup, without what was written since the rollback, run 'cube volume restore %[1]s latest'. To keep the volume as it is and let the newer backups expire, run 'cube volume backup now -accept-loss %[2]s %[1]s'.", d.Arguments(), d.Volume)
}

// logEnd ends a sentence about the last good backup.
func logEnd(d *api.VolumeData) string {
	at, current := api.RestorePoint(d.Backups)
	switch {
	case current:
		return ", and the database's log was last seen at most " + durationRoundedUp(api.MaxLogLag) + " behind."
	case at.After(api.LastGoodBackup(d.Backups).LastGood):
		return ", and the database's log reaches " + formatMoment(at) + "."
	}
	return "."
}

// DataLoss says in one line how much of a volume's data would be lost with its node.
func DataLoss(d *api.VolumeData, now time.Time) string {
	what := "volume " + d.Volume
	if d.Several && d.Instance != "" { // Otherwise the name is enough, and the instance may be one of many.
		what += " of " + d.Instance
	}
	all, size := "all of its data", ""
	if d.Size > 0 {
		all, size = "all "+Size(d.Size), " ("+Size(d.Size)+")"
	}
	at, current := api.RestorePoint(d.Backups)
	if current {
		return fmt.Sprintf("%s%s would lose at most %s of writes, plus any that it takes while cut off from the leader",
			what, size, durationRoundedUp(api.MaxLogLag))
	}
	if slices.ContainsFunc(d.Backups, func(s api.VolumeBackupStatus) bool { return s.Lag > 0 }) && !at.IsZero() {
		return fmt.Sprintf("%s%s would lose at most %s of writes", what, size,
			durationRoundedUp(api.WritesAtRisk(d.Backups, now)))
	}
	if !at.IsZero() {
		return fmt.Sprintf("%s%s would lose the writes of the last %s, since its last good backup", what, size,
			durationRoundedUp(now.Sub(at)))
	}
	if fault, _ := api.WorstBackupFault(d.Backups, now); fault == api.BackupDamaged {
		return what + " could lose " + all + ": its backup is damaged"
	}
	return what + " would lose " + all + ": it has no backup"
}

// durationRoundedUp rounds up, because a loss must never look smaller than it is.
func durationRoundedUp(d time.Duration) string {
	const day = 24 * time.Hour
	roundUp := func(unit time.Duration) time.Duration { return max(d+unit-1, unit).Truncate(unit) }
	switch {
	case d >= 3*day:
		return count(int(roundUp(day)/day), "day")
	case d >= time.Minute:
		return brief.Duration(roundUp(time.Minute))
	}
	return brief.Duration(roundUp(time.Second))
}

// dataPlace says where the data of reason.BoundToDead is.
func dataPlace(a arguments) string {
	if strings.HasPrefix(a.text(2), "/") {
		return fill("which is in {2} on {3}", a)
	}
	return fill("which is in volume {2} on {3}", a)
}

// boundToBackup formats reason.BoundToBackup.
func boundToBackup(a arguments) string {
	d := api.VolumeData{Instance: a.text(1), Volume: a.text(2), Several: a.text(4) == "true"}
	text := "{1} is waiting for its data, which is in volume {2} on {3}. If the data is permanently lost, "
	release := fill("'cube volume release -node {3} {2}'", a)
	if a.text(5) == "true" {
		return fill(text, a) + "save its dump with 'cube volume backup get " + d.Arguments() + " latest', run " +
			release + " and load the dump"
	}
	return fill(text, a) + "run 'cube volume restore " + d.Arguments() + " latest'. To start without it, run " + release
}

// EmptiedProblem describes a volume that has api.CopyRecord.Emptied. If it has files, it is another directory.
func EmptiedProblem(d *api.VolumeData, empty bool) api.Problem {
	hint := "If its disk isn't mounted, mount it. "
	if restore := d.RestoreCommand(); restore != "" {
		hint += "To get the data back, run '" + restore + "'. "
	} else {
		hint += otherBackups(d)
	}
	what, finding, start := "emptied", "had data and is now empty", "empty"
	if !empty {
		what, finding, start = "swapped", "is not the directory that had its data", "with the files that are there now"
	}
	return rated(api.Problem{Kind: api.KindVolumeEmptied, NodeID: d.NodeID,
		Object: api.ProblemVolume, Name: d.Volume,
		Summary: "Volume was " + what,
		Reason:  fmt.Sprintf("Volume %s on %s %s, so Cube starts nothing on it.", d.Volume, d.NodeName, finding),
		Hint: fmt.Sprintf("%sTo start %s, run 'cube volume release -node %s %s'.", hint, start, d.NodeName,
			d.Volume)})
}

// StartedEmptyProblem describes a volume that has api.CopyRecord.StartedEmpty.
func StartedEmptyProblem(d *api.VolumeData, at time.Time) api.Problem {
	backups, hint := "It has no backups.", ""
	if api.LastGoodBackup(d.Backups) != nil {
		backups = "It has backups."
		hint = fmt.Sprintf("To get the files back, choose an ID from before then in 'cube volume backup list %s', and run 'cube volume restore %[1]s ID'. ", d.Arguments())
	}
	return rated(api.Problem{Kind: api.KindStartedEmpty, NodeID: d.NodeID,
		Object: api.ProblemVolume, Name: d.Volume, Summary: "Volume started empty",
		Reason: fmt.Sprintf("Volume %s on %s had files, but was empty when its program started at %s. %s", d.Volume, d.NodeName, formatMoment(at), backups),
		Hint:   hint + "If the program empties it by itself, keep a file such as .keep in it. This notice ends after a day."})
}

// SpareCopyProblem describes a copy of a volume whose instances have gone on without it.
func SpareCopyProblem(node string, v *api.NodeVolume) api.Problem {
	p := rated(api.Problem{ID: "spare/" + node + "/" + v.Name, Kind: api.KindSpareCopy,
		Object: api.ProblemVolume, Name: v.Name,
		Summary: "A second copy needs a decision",
		Reason:  fmt.Sprintf("Node %s has a copy of volume %s that no instance uses. It may have writes that are in no backup and no other copy.", node, v.Name)})
	if !v.LastWrite.IsZero() {
		p.Reason += " It was last written at " + formatMoment(v.LastWrite) + "."
	}
	giveUp := "delete"
	if v.IsConfigured() {
		giveUp = "release"
	}
	p.Hint = fmt.Sprintf("Its files are in %s. To switch to it, run 'cube volume recover %s %.8s'. To give it up, run 'cube volume %s -node %s %[2]s'.", v.Path, v.Name, v.ID, giveUp, node)
	if v.Empty {
		p.Reason = fmt.Sprintf("Node %s has an empty copy of volume %s that no instance uses.", node, v.Name)
		p.Hint = fmt.Sprintf("To give it up, run 'cube volume %s -node %s %s'.", giveUp, node, v.Name)
	}
	return p
}

// LastCopyProblem is like SpareCopyProblem while the copy that an instance is bound to is out of reach. It doesn't
// suggest deleting what may be the only data.
func LastCopyProblem(node string, v *api.NodeVolume) api.Problem {
	p := SpareCopyProblem(node, v)
	p.Summary = "An unused copy may be the only one left"
	p.Hint = fmt.Sprintf("Its files are in %s. To switch to it, run 'cube volume recover %s %.8s'.", v.Path, v.Name,
		v.ID)
	return p
}

// UnreachableDataProblem describes a volume that a job needs, and whose node is down or removed.
func UnreachableDataProblem(d *api.VolumeData) api.Problem {
	p := rated(api.Problem{Kind: api.KindDataUnreachable, Job: d.Job, NodeID: d.NodeID,
		Object: api.ProblemVolume, Name: d.Volume,
		Summary: "Data of job " + d.Job + " is unreachable",
		Reason:  fmt.Sprintf("Volume %s is on %s, which Cube can't reach.", d.Volume, d.NodeName),
		Hint:    LostMachineAdvice(d.LostNode) + "."})
	if good := api.LastGoodBackup(d.Backups); good != nil {
		p.Reason += " The last good backup is from " + formatMoment(good.LastGood) + logEnd(d) +
			" The machine may still be taking writes."
		return p
	}
	p.Reason += " The volume has no good backup."
	p.Hint = otherBackups(d) + p.Hint
	return p
}

// otherBackups goes before the advice to give up a volume that has no good backup. Its stores may still have one that
// is incomplete, or from before the volume was restored.
func otherBackups(d *api.VolumeData) string {
	if len(d.Backups) == 0 {
		return ""
	}
	return "An older or incomplete backup may help: see 'cube volume backup list " + d.Volume + "'. "
}

// DrainedDataProblem describes an instance that a drain has stopped, because it can't leave its volume.
func DrainedDataProblem(b *api.VolumeBinding, n *api.Node) api.Problem {
	return rated(api.Problem{Kind: api.KindDataDrained, Job: b.Job, NodeID: n.ID,
		Object: api.ProblemVolume, Name: b.Volume,
		Summary: "A drain has stopped " + b.Instance(),
		Reason:  fmt.Sprintf("Its data is in volume %s on %s, so it can't run on another node.", b.Volume, n.Name),
		Hint:    fmt.Sprintf("To start it there again, run 'cube node %s %s'. To move it, run 'cube volume move -from %[2]s -to <node> %s'.", undoDrain(n), n.Name, b.Volume)})
}

// UnreachableWriterProblem describes the lock of a node that is down or removed. node is what selects it.
func UnreachableWriterProblem(l *api.WriteLock, node string) api.Problem {
	return rated(api.Problem{Kind: api.KindDataUnreachable, Job: l.Job, NodeID: l.NodeID,
		Object: api.ProblemVolume, Name: l.Directory,
		Summary: "Job " + l.Job + " waits until its old instance is known to have stopped",
		Reason:  fmt.Sprintf("An instance on %s may still write to shared directory %s.", l.NodeName, l.Directory),
		Hint:    LostMachineAdvice(node) + "."})
}
