package api

import (
	"context"
	"time"
)

// Recoveries lets the cluster continue without a lost node.
type Recoveries interface {
	PlanNodeRecovery(ctx context.Context, node string) (*NodeRecovery, error)
	RecoverNode(ctx context.Context, node string, r RecoveryRequest, w WriteMeta) (*NodeRecovery, error)
}

// RecoveryRequest accepts a NodeRecovery. The consent to its losses comes with the request.
type RecoveryRequest struct {
	Steps []AcceptedStep
	// Since is NodeRecovery.At. A restore that has begun since, and has failed, is not repeated.
	Since time.Time
}

// AcceptedStep has the fields of a RecoveryStep that say what it loses.
type AcceptedStep struct {
	Volume string
	Action RecoveryAction
	Until  time.Time `json:",omitzero"`
}

// NodeRecovery is a plan for the data of a lost machine. It only lists what is still to do.
type NodeRecovery struct {
	NodeID, NodeName string
	At               time.Time      // when it was planned
	Removed          bool           `json:",omitempty"` // the node is no longer in the cluster
	Steps            []RecoveryStep // never nil
	// Locked lists the shared directories that the node may still write to; see Nodes.ReleaseWriteLocks.
	Locked []string `json:",omitempty"`
}

// RecoveryAction is what a recovery does about one volume.
type RecoveryAction string

// The actions.
const (
	RecoverRestore RecoveryAction = "restore" // restore a backup
	RecoverPromote RecoveryAction = "promote" // promote its standby, which may lack commits
	RecoverSeed    RecoveryAction = "seed"    // start over from the project's files
	RecoverEmpty   RecoveryAction = "empty"   // start empty, because it has no backup
	RecoverDrop    RecoveryAction = "drop"    // leave it behind, because no instance waits for it
	RecoverBlocked RecoveryAction = "blocked" // nothing: the user has to decide, and the machine stays until then
)

// RecoveryStep is the plan for one volume of a lost machine.
type RecoveryStep struct {
	Action   RecoveryAction
	Volume   string
	Job      string    `json:",omitempty"`
	Instance string    `json:",omitempty"`
	Unused   bool      `json:",omitempty"` // no job mounts the volume anymore
	BackupOf string    `json:",omitempty"` // the instance that selects the backup, which may be an earlier owner
	Backup   string    `json:",omitempty"` // its ID, unless it is the latest one
	At       time.Time `json:",omitzero"`  // the moment up to which its log is replayed, unless that is its end
	Size     int64     `json:",omitempty"` // bytes
	Seed     string    `json:",omitempty"` // see VolumeData
	// To and ToName are the node that gets a restored volume.
	To, ToName string `json:",omitempty"`
	// Until is the moment up to which a restore brings back the writes.
	Until time.Time `json:",omitzero"`
	// Unchanged, if set, is a later moment at which the volume had no other writes.
	Unchanged time.Time `json:",omitzero"`
	// Lost is the time from the later of the two to now. A machine that is down may still have taken writes.
	Lost     time.Duration `json:",omitempty"`
	Move     *VolumeMove   `json:",omitempty"` // the restore, if it has already begun
	Problem  string        `json:",omitempty"` // for RecoverBlocked: why, and what to do
	Trashed  string        `json:",omitempty"` // for RecoverDrop: the ID of a copy in the trash
	Warnings []Problem     `json:",omitempty"` // for a restore

	// These are only for failover. Doubt says why a restore needs a person. WasEmpty is set if the volume had no files
	// when its node last looked. Follows is set if the step is only blocked because another is.
	Doubt             string `json:"-"`
	WasEmpty, Follows bool   `json:"-"`
}

// Acts reports whether the step gives up the lost machine's copy of a volume that an instance waits for.
func (s *RecoveryStep) Acts() bool { return s.Moves() || s.Releases() }

// Moves reports whether the step is carried out with a VolumeMove.
func (s *RecoveryStep) Moves() bool { return s.Action == RecoverRestore || s.Action == RecoverPromote }

// Block leaves the step to the user.
func (s *RecoveryStep) Block(problem string) { s.Action, s.Problem = RecoverBlocked, problem }

// Consent returns the value of Consent.Loss that accepts the step.
func (s *RecoveryStep) Consent() string {
	if s.Trashed != "" {
		return TrashConsent(s.Trashed)
	}
	return s.Volume
}

// Releases reports whether the step is carried out with Volumes.ReleaseVolume.
func (s *RecoveryStep) Releases() bool {
	return s.Action == RecoverSeed || s.Action == RecoverEmpty
}
