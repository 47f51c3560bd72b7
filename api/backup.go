package api

import (
	"context"
	"slices"
	"strings"
	"time"
)

// Backups is the API for the cluster's backups. Its methods return CodeInvalid if they have no store.
type Backups interface {
	ListBackups(ctx context.Context) (*BackupList, error)
	FindBackups(ctx context.Context, in BackupSearch) (*BackupList, error)
	BackUp(ctx context.Context, w WriteMeta) (*BackupList, error)
	RestoreBackup(ctx context.Context, name string, o RestoreOptions, w WriteMeta) error
}

// GivenStores names the stores of a lost cluster to new servers. Cube only reads them.
type GivenStores struct {
	Stores []BackupStore `json:",omitempty"` // if empty, those in the cluster's settings
}

// BackupSearch says where to look for backups, and for which cluster's.
type BackupSearch struct {
	GivenStores
	RecoveryKey string `json:",omitempty"` // if empty, that of the responding cluster
}

// Backup describes a snapshot that was written to a store, read back and restored successfully.
type Backup struct {
	Name     string
	To       string   `json:",omitempty"` // the store
	Cluster  string   // cluster ID
	Ancestry Ancestry `json:",omitempty"`
	Index    uint64   // Raft index of the snapshot
	Size     int64    // bytes
	Verified time.Time
	// Foreign is set in a list if the backup is not from the responding cluster's past.
	Foreign bool `json:",omitempty"`

	Jobs, Nodes, Instances int
}

// BackupList holds the backups from all stores, along with an error for each store that failed.
type BackupList struct {
	Cluster string        // ID of the responding cluster
	Backups []Backup      // newest first; never nil
	Errors  []BackupError // never nil
	// Locked is the number of backups that are left out because they are encrypted with another key.
	Locked int `json:",omitempty"`
}

// BackupError describes why a store, or a file in it, could not be used.
type BackupError struct {
	To, Message string
}

// BackupTarget is the status of a backup block.
type BackupTarget struct {
	To    string // the store
	Every time.Duration
	// LastVerified is zero if the store has no backup of this cluster, or if the leader was never able to read it.
	LastVerified time.Time `json:",omitzero"`
	Error        string    `json:",omitempty"` // why the latest attempt failed
	// Unknown is set if the response came from a follower, or if a new leader has no result for the store yet.
	Unknown bool `json:",omitempty"`
}

// Latest returns the backup that "latest" refers to. It returns an error instead of guessing if a store can't be read
// or if several clusters qualify.
func (l *BackupList) Latest() (Backup, error) {
	if len(l.Errors) > 0 {
		return Backup{}, Errorf(CodeUnavailable, "failed to find the latest backup: %s: %s. Fix the error, or specify a backup from 'cube operator backup list'", l.Errors[0].To, l.Errors[0].Message)
	}
	found := l.newestOfEach()
	if len(found) == 0 && l.Locked > 0 {
		return Backup{}, Errorf(CodeNotFound, "the backups are encrypted with another key: use -recovery-key with the key of the cluster that wrote them")
	}
	switch len(found) {
	case 0:
		return Backup{}, Errorf(CodeNotFound, "no backups found: check 'to' in the backup block")
	case 1:
		return found[0], nil
	}
	var names []string
	for _, b := range found {
		names = append(names, b.Name)
	}
	return Backup{}, Errorf(CodeAmbiguous, "found backups from %d clusters. Specify which one to restore: %s",
		len(found), strings.Join(names, " or "))
}

// newestOfEach returns the newest backup of each cluster. If a cluster was restored elsewhere, it returns a backup
// for each copy that may be the real cluster. For the responding cluster, it skips the backups of other copies.
func (l *BackupList) newestOfEach() (found []Backup) {
	var seen []Backup
	for _, b := range l.Backups {
		own := b.Cluster == l.Cluster
		if own && b.Foreign {
			continue
		}
		sameCopy := func(f Backup) bool {
			if f.Cluster != b.Cluster {
				return false
			}
			return own || f.Ancestry.Equal(b.Ancestry)
		}
		if slices.ContainsFunc(seen, sameCopy) {
			continue
		}
		seen = append(seen, b)
		supersedes := func(f Backup) bool { return f.Cluster == b.Cluster && f.outlives(b) }
		if !slices.ContainsFunc(found, supersedes) {
			found = append(found, b)
		}
	}
	return found
}

// takeoverPeriod is how long a restored cluster must be the only one that writes backups before it counts as the
// successor. Until then, the restore may have been a rehearsal, and the real cluster may have been lost just after it.
const takeoverPeriod = 24 * time.Hour

// outlives reports whether b's cluster is the real one, given the last backup of a copy that stopped writing earlier.
func (b Backup) outlives(last Backup) bool {
	forked := b.Ancestry.ForkedAt(last.Ancestry)
	if forked.IsZero() {
		return true
	}
	otherWroteSince := last.Verified.After(forked)
	return !otherWroteSince && b.Verified.Sub(forked) >= takeoverPeriod
}
