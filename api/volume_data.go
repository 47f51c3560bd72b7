package api

import (
	"fmt"
	"slices"
	"time"
)

// VolumeData describes the data that one node's volume holds, and how well it is protected.
type VolumeData struct {
	Volume           string
	Source           string `json:",omitempty"` // see VolumeLabel
	NodeID, NodeName string
	Job              string `json:",omitempty"` // "" if no slot is bound to the volume
	Instance         string `json:",omitempty"`
	Unused           bool   `json:",omitempty"` // no job mounts it anymore
	// Several is set if the namespace has volumes with this name on other nodes too.
	Several bool `json:",omitempty"`
	Lost    bool `json:",omitempty"` // the node is down or removed, or no longer has the volume
	// LostNode is set if the node is down or removed. It is what selects the node in 'cube node recover'.
	LostNode string               `json:",omitempty"`
	Size     int64                `json:",omitempty"` // bytes; see NodeVolume.Size
	Backups  []VolumeBackupStatus `json:",omitempty"`
	// Rehearsals says when the backups were tried, and how that went.
	Rehearsals Rehearsals `json:",omitzero"`
	// Seed is the Source of the seed that would fill a new copy, if there is one.
	Seed string `json:",omitempty"`
	// Summary says what would be lost with the node. It is only set in a Simulation.
	Summary string `json:",omitempty"`
}

// Arguments returns the arguments that select the data in the commands for backups.
func (d *VolumeData) Arguments() string {
	if d.Several {
		return fmt.Sprintf("-instance %q %s", d.Instance, d.Volume)
	}
	return d.Volume
}

// RecoverCommand returns the one command for a machine that is lost. node is what selects it.
func RecoverCommand(node string) string { return "cube node recover " + node }

// RestoreCommand returns the command that gets the data back from its latest backup, or "" if there is none. For a
// dump, that command prints the steps that load it.
func (d *VolumeData) RestoreCommand() string {
	switch {
	case LastGoodBackup(d.Backups) == nil:
		return ""
	case d.LostNode != "":
		return RecoverCommand(d.LostNode)
	}
	return "cube volume restore " + d.Arguments() + " latest"
}

// LastGoodBackup returns the store with the latest backup that is not known to be damaged, or nil if there is none.
func LastGoodBackup(stores []VolumeBackupStatus) (best *VolumeBackupStatus) {
	for i, s := range stores {
		if s.Damage != "" || s.LastGood.IsZero() {
			continue
		}
		if best == nil || s.LastGood.After(best.LastGood) {
			best = &stores[i]
		}
	}
	return best
}

// RestorePoint returns the latest moment that is known to be in a good backup or its log, or zero if there is none. If
// current is set, a log goes further than that: it is at most MaxLogLag behind.
func RestorePoint(stores []VolumeBackupStatus) (at time.Time, current bool) {
	for _, s := range stores {
		if s.Damage != "" {
			continue
		}
		if s.LastGood.After(at) {
			at = s.LastGood
		}
		l := s.Log
		if l == nil || l.Since.IsZero() || l.Unknown {
			continue
		}
		if l.Until.IsZero() {
			current = true
		}
		if l.Until.After(at) {
			at = l.Until
		}
	}
	return at, current
}

// LastBackup says how far the good backups of a volume reach.
type LastBackup struct {
	State BackupState
	At    time.Time `json:",omitzero"` // the latest moment that is known to be in a backup or its log
}

// BackupState qualifies LastBackup.At.
type BackupState string

// The states of a volume's backups.
const (
	BackupStateOff        BackupState = "off"
	BackupStateNone       BackupState = "none"
	BackupStateContinuous BackupState = "continuous" // a log is at most ten seconds behind
	BackupStateUnknown    BackupState = "unknown"    // a log may go further, but there is no leader to tell
	BackupStateUnchanged  BackupState = "unchanged"  // a later look at the volume found nothing new
	BackupStateTaken      BackupState = "taken"
)

// LastBackupOf sums up the backups of a volume for every screen.
func LastBackupOf(stores []VolumeBackupStatus) LastBackup {
	at, current := RestorePoint(stores)
	good := LastGoodBackup(stores)
	mayGoFurther := func(s VolumeBackupStatus) bool { return s.Log != nil && s.Log.Unknown && !s.Log.Since.IsZero() }
	state := BackupStateTaken
	switch {
	case BackupsAreOff(stores):
		state = BackupStateOff
	case current:
		state = BackupStateContinuous
	case at.IsZero():
		state = BackupStateNone
	case slices.ContainsFunc(stores, mayGoFurther):
		state = BackupStateUnknown
	case good != nil && good.Unchanged.After(at) && good.Error == "":
		state = BackupStateUnchanged
	}
	return LastBackup{State: state, At: at}
}

// SafeUntil returns the latest time up to which the latest backup has all writes, without the log.
func (s *VolumeBackupStatus) SafeUntil() time.Time { return Latest(s.LastGood, s.Unchanged) }

// WritesAtRisk returns how many of the latest writes a volume may lose with its machine. It is zero if the volume has
// no good backup.
func WritesAtRisk(stores []VolumeBackupStatus, now time.Time) time.Duration {
	at, current := RestorePoint(stores)
	switch {
	case current:
		return MaxLogLag
	case at.IsZero():
		return 0
	}
	risks := []time.Duration{}
	for _, s := range stores {
		if at, _ := RestorePoint([]VolumeBackupStatus{s}); !at.IsZero() {
			risks = append(risks, max(now.Sub(Latest(at, s.Unchanged)), s.Lag, time.Second))
		}
	}
	return slices.Min(risks)
}

// BackupFault is what is wrong with a volume's backups in a store.
type BackupFault string

// The faults, worst first.
const (
	BackupStartedOver BackupFault = "started-over" // see VolumeBackupStatus.StartedOver
	BackupRolledBack  BackupFault = "rolled-back"  // see VolumeBackupStatus.Newer
	BackupDamaged     BackupFault = "damaged"
	BackupFailed      BackupFault = "failed"
	BackupOverdue     BackupFault = "overdue"
	BackupBehind      BackupFault = "behind" // see LogBackupStatus.Error
)

// BackupFaults lists all faults, worst first.
func BackupFaults() []BackupFault {
	return []BackupFault{BackupStartedOver, BackupRolledBack, BackupDamaged, BackupFailed, BackupOverdue, BackupBehind}
}

// Has reports whether the backups have the fault. They are overdue after two intervals without a success.
func (s *VolumeBackupStatus) Has(f BackupFault, now time.Time) bool {
	switch f {
	case BackupStartedOver:
		return s.Every > 0 && s.StartedOver
	case BackupRolledBack:
		return !s.Newer.IsZero()
	case BackupDamaged:
		return s.Damage != "" && !s.Off
	case BackupFailed:
		return s.Every > 0 && s.Error != ""
	case BackupBehind:
		return s.Every > 0 && s.Log != nil && s.Log.Error != ""
	}
	return s.Every > 0 && min(now.Sub(s.SafeUntil()), now.Sub(s.Since)) > 2*s.Every
}

// BackupsAreOff reports whether a volume once had backups, and is now used without them.
func BackupsAreOff(stores []VolumeBackupStatus) bool {
	return len(stores) > 0 && !slices.ContainsFunc(stores, func(s VolumeBackupStatus) bool { return !s.Off })
}

// WorstBackupFault returns the worst fault and a store that has it, or "" and nil if all is well.
func WorstBackupFault(stores []VolumeBackupStatus, now time.Time) (BackupFault, *VolumeBackupStatus) {
	for _, f := range BackupFaults() {
		for i := range stores {
			if stores[i].Has(f, now) {
				return f, &stores[i]
			}
		}
	}
	return "", nil
}
