package volumebackup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/stored"
	"cube/internal/protocol/rpc"
)

// manifestFormat has the changes to manifest. Its number also covers what the manifest leads to: the repository, its
// password and a database's log. Only the manifest's own place and seal can never change, so that every build can read
// the number.
var manifestFormat = stored.Format{
	{ // with FSM version 2
		stored.AddedOptional[manifest]("Busy"),
		stored.Added[manifest]("Spacing"),
		stored.Added[manifest]("Unchecked"),
		stored.Added[manifest]("Unchanged"),
	},
}

// manifest is the record of a backup. It is sealed with the recovery key.
type manifest struct {
	api.VolumeBackup
	Job, Task string
	Slot      uint32
	// Host means that the volume or its task has access to the node's own files, which takes api.CapHost.
	Host             bool           `json:",omitempty"`
	Source           api.NodeVolume // how to create the volume again
	Loader           string         `json:",omitempty"` // the command that loads a dump
	Lineage, Restore string         // see fsm.BackedUpVolume
	Since            time.Time      // the Time of the lineage's first backup
	Sequence         int            // orders the backups of a volume's name in a store, whatever the clocks did
	Ancestry         api.Ancestry   `json:",omitempty"` // of the cluster that made the backup
	Keep             int            // see api.VolumeBackupPolicy
	Unscheduled      bool           `json:",omitempty"` // see maxUnscheduled
	NodeID           string
	Copy             api.CopyRecord `json:",omitzero"`  // only with ID, Replaces and Backups; see run.compare
	Moment           string         `json:",omitempty"` // see rpc.BackupResult
	Flushed          time.Time      `json:",omitzero"`
	Finished         time.Time      `json:",omitzero"`
	Root             rpc.VolumeRoot
	Log              *logBase `json:",omitempty"`
	System           uint64   `json:",omitempty"` // see backupstate.Latest

	Busy      time.Duration `json:",omitempty"` // see rpc.BackupResult
	Spacing   time.Duration `json:",omitempty"` // if set, it may last beyond the Expires that is stored; see thin
	Unchecked bool          `json:",omitempty"` // the whole repository was not checked after it; see checkInterval
	// Unchanged has the volumes that sat out this backup's pause, each with the Moment of its own latest backup.
	Unchanged map[string]string `json:",omitempty"`

	format     int // as it was read, or as all servers can read it; 0 for the latest
	repository repository
	// whileRunning is only set in the result for "latest". It is the newest backup without AfterStop, if there is one.
	whileRunning *manifest
	replay       api.LogReplay // see replayed
	hole         error         // see measureLogs
}

func (m *manifest) file() string { return m.repository.record(m.ID + manifestSuffix) }

// fromThisCluster reports whether this very cluster made the backup. A cluster changes no other repositories, not even
// its ancestors', because it can't know that they are gone.
func (m *manifest) fromThisCluster() bool { return m.Ancestry.Equal(m.repository.ancestry) }

// encode seals the manifest together with its name, so that it can't be copied to another volume. A backup keeps
// its format when its expiry changes.
func (m *manifest) encode() ([]byte, error) {
	body, err := manifestFormat.Marshal(cmp.Or(m.format, manifestFormat.Latest()), m)
	if err != nil {
		return nil, err
	}
	content := m.repository.key.Seal(manifestLabel(m.file()), body)
	if len(content) > maxManifestSize {
		return nil, failure("the volume's directory has too many extended attributes")
	}
	return content, nil
}

func manifestLabel(file string) string { return "volume backup manifest " + file }

func (m *manifest) namespace() string { return api.NamespaceOf(m.Job) }

// fullName returns the volume's name with its namespace.
func (m *manifest) fullName() string { return api.QualifiedName(m.namespace(), m.Volume) }

func (m *manifest) String() string {
	return fmt.Sprintf("%.8s (%s, %s)", m.ID, m.Time.UTC().Format("2006-01-02 15:04 UTC"), api.FormatBytes(m.Size))
}

// hasPresentData reports whether m is a backup of the data that the volume has had since its latest restore.
func (m *manifest) hasPresentData(v fsm.BackedUpVolume) bool {
	return !m.Foreign && m.Lineage == v.Lineage && m.Restore == v.Restore
}

// isPastOf reports whether a volume's present data descends from the data of m. After a restore, and until the next
// backup, the latest backup may hold exactly the data that the user wanted to undo.
func (m *manifest) isPastOf(v fsm.BackedUpVolume) bool {
	if m.Volume != v.Volume || m.Lineage != v.Lineage {
		return false
	}
	if m.Restore == v.Restore {
		return true
	}
	if m.ID != v.RestoredFrom {
		return false
	}
	restoredAll := slices.ContainsFunc(v.Stores, func(s backupstate.Store) bool { return !s.LastGood.Before(m.Time) })
	return m.replay == "" || restoredAll
}

// isLaterThan reports whether m has the data of a restore that the row has missed, as that of a restored cluster can.
func (m *manifest) isLaterThan(v fsm.BackedUpVolume, all []*manifest) bool {
	if m.Restore == "" || m.Restore == v.Restore {
		return false
	}
	return v.Restore == "" || slices.ContainsFunc(all, func(o *manifest) bool { return o.hasPresentData(v) })
}
