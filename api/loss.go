package api

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// LossKind says what a change would do to data.
type LossKind string

// The kinds of loss. All but the last need Consent.Loss.
const (
	LossUnmounted   LossKind = "unmounted"    // the job no longer mounts the volume
	LossRemounted   LossKind = "remounted"    // the job mounts the volume at another path
	LossRetyped     LossKind = "retyped"      // the job begins or ceases to run on every node, and gets other volumes
	LossScaledDown  LossKind = "scaled-down"  // the count leaves no instance for this copy
	LossSplit       LossKind = "split"        // the instances of one task would write to separate copies
	LossScattered   LossKind = "scattered"    // the instances want to share a volume that has several copies
	LossBackups     LossKind = "backups"      // the volume's backups end
	LossContinuous  LossKind = "continuous"   // its backups go on, but without the database's log
	LossDeleted     LossKind = "deleted"      // the volume goes to the trash
	LossReplaced    LossKind = "replaced"     // a backup or another copy takes the place of the data
	LossReleased    LossKind = "released"     // the instance may start without its data
	LossNodeRemoved LossKind = "node-removed" // the volume leaves the cluster with its node
	LossImageVolume LossKind = "image-volume" // the image has a new VOLUME, at Path, above or inside the volume
	LossPassword    LossKind = "password"     // a password changes, but the data may still need its old value

	LossTrash      LossKind = "trash"       // a copy in the trash leaves the cluster with its node
	LossCovered    LossKind = "covered"     // a new mount, at Path, hides a part of the volume
	LossSubpath    LossKind = "subpath"     // the job mounts another part of the volume
	LossRenamed    LossKind = "renamed"     // Job comes from the file of the volume's owner, and starts without it
	LossHandedOver LossKind = "handed-over" // the volume of Job is now another job's; no consent helps
	LossTakenOver  LossKind = "taken-over"  // a file from another Git repository gets the job and its data
	LossDowngrade  LossKind = "downgrade"   // a revert takes a database off the image that has worked on its data
	LossStore      LossKind = "store"       // the cluster gives up a backup store, or some of the backups in it
	LossPassedOver LossKind = "passed-over" // a volume without data gets older data than its latest backup has
	LossSetting    LossKind = "setting"     // the settings lose a webhook, a provider or eab_key

	// LossSecondWriter means that an instance may still write to the copy that is given up. It needs Consent.Off.
	LossSecondWriter LossKind = "second-writer"
)

// Loss is one way in which a change would hide, split or discard data, or end its backups.
type Loss struct {
	Kind LossKind
	// Name is what the consent must name: the volume, the host path, the store, BLOCK/NAME for LossSetting,
	// JOB/password for LossPassword, JOB/downgrade for LossDowngrade, JOB/origin for LossTakenOver, trash/ID for a
	// copy in the trash, or the node for LossSecondWriter. It is empty if no consent would help.
	Name    string
	Message string     // what would be lost, and the safe alternative
	Data    VolumeData // whose data it is, and where

	Path      string    `json:",omitempty"` // where the program sees the data, if that matters and is known
	Seed      string    `json:",omitempty"` // for LossUnmounted: the local path that the volume stands for, if any
	Job       string    `json:",omitempty"` // the job that is submitted, if the data is another's
	Directory string    `json:",omitempty"` // set if the data is in a shared directory
	HostPath  string    `json:",omitempty"` // set if the data is in a host path, and not in a volume
	Secret    string    `json:",omitempty"` // for LossPassword
	Variable  string    `json:",omitempty"` // for LossPassword, if no secret changes
	Store     string    `json:",omitempty"` // for LossStore
	Keep      int       `json:",omitempty"` // for LossStore, if it stays: the lower number of backups to keep
	Trashed   string    `json:",omitempty"` // the ID of the copy, if it is in the trash
	Since     time.Time `json:",omitzero"`  // for LossReplaced and LossPassedOver: the time of the backup
	PerNode   bool      `json:",omitempty"` // for LossRenamed: see VolumePerNode
	Permanent bool      `json:",omitempty"` // the data doesn't go to the trash
	// Subpath is the part of the volume that a LossCovered hides. With Given, the job has the new content. A single
	// file then doesn't count, because that is how a program gets its configuration.
	Subpath string `json:",omitempty"`
	Given   bool   `json:",omitempty"`

	// A LossDowngrade leads from Image to EarlierImage. With CanStay, RevertRequest.KeepDatabases avoids it.
	Image        string `json:",omitempty"`
	EarlierImage string `json:",omitempty"`
	CanStay      bool   `json:",omitempty"`

	// A LossTakenOver gives a job of EarlierRepository to Repository.
	Repository        string `json:",omitempty"`
	EarlierRepository string `json:",omitempty"`
}

// Consent is what a user accepts along with one request.
type Consent struct {
	// Loss lists the values of Loss.Name whose losses are accepted. There is no wildcard, so that a script can't accept
	// a loss that its author didn't foresee.
	Loss []string `json:",omitempty"`
	// Off lists the nodes, by name or ID, whose machines the user knows to be switched off.
	Off []string `json:",omitempty"`
}

// TrashConsent returns the Loss.Name of a copy in the trash. The volume's own name would read as if its live data were
// at stake.
func TrashConsent(copyID string) string { return fmt.Sprintf("trash/%.8s", copyID) }

// CoversLoss reports whether the user has accepted the loss. A volume's name may have its namespace in front, and also
// covers its copies in the trash.
func (c Consent) CoversLoss(l *Loss) bool {
	if l.Kind == LossSecondWriter || l.Name == "" {
		return false
	}
	if l.Trashed != "" && c.CoversVolume(l.Data.Volume) {
		return true
	}
	return slices.ContainsFunc(c.Loss, func(name string) bool {
		if name == l.Name {
			return true
		}
		return l.Data.Volume != "" && ShortName(name) == l.Name
	})
}

// CoversVolume reports whether the user has accepted losses of the volume.
func (c Consent) CoversVolume(name string) bool {
	return c.CoversLoss(&Loss{Name: name, Data: VolumeData{Volume: name}})
}

// SaysOff reports whether the user has stated that a node's machine is off.
func (c Consent) SaysOff(id, name string) bool {
	return slices.ContainsFunc(c.Off, func(node string) bool {
		return node != "" && VolumeLocation{Node: node}.Matches(id, name)
	})
}

// LossesOf returns the losses of the first Error in err's chain, or nil if there is none.
func LossesOf(err error) []Loss {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Losses
	}
	return nil
}
