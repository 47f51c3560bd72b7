package api

import (
	"context"
	"io"
	"time"
)

// VolumeBackups is the API for the backups of volumes. Backups are found in the stores, so the methods that read them
// work even if the volume, its node or its job is gone. All methods return CodeInvalid if the leader has no store.
// A name may start with a namespace, as in shop:db-data, and may omit the volume's owner if that is unambiguous.
type VolumeBackups interface {
	BackUpVolume(ctx context.Context, name string, of VolumeBackupSelector, progress func(VolumeBackupProgress),
		w WriteMeta) ([]VolumeBackup, error)
	ListVolumeBackups(ctx context.Context, name string, of VolumeBackupSelector) (*VolumeBackupList, error)
	VerifyVolumeBackups(ctx context.Context, name string, of VolumeBackupSelector, w WriteMeta) error
	ExpireVolumeBackups(ctx context.Context, name string, r VolumeBackupExpiry, w WriteMeta) ([]VolumeBackup, error)
	RestoreVolume(ctx context.Context, name string, r VolumeRestoreRequest, w WriteMeta) (*VolumeMove, error)
	RehearseVolumeBackup(ctx context.Context, name string, r RehearsalRequest, progress func(VolumeBackupProgress),
		w WriteMeta) (*Rehearsal, error)
	ReadVolumeBackup(ctx context.Context, name string, of VolumeBackupSelector, path string) (io.ReadCloser, error)
	VolumeRepositories(ctx context.Context, name string, of VolumeBackupSelector) ([]VolumeRepository, error)
}

// VolumeBackupPolicy is the backup block of a task's volume.
type VolumeBackupPolicy struct {
	Every time.Duration
	// Fixed tells an Every that the file has set to 6h from the default. See FollowsChanges.
	Fixed bool `json:",omitempty"`
	Keep  int  // the least number of backups in each store; a backup expires after Keep intervals
	// Command runs in the instance, and its output is the backup. Without it, the backup has the volume's files.
	Command []string `json:",omitempty"`
	// NoPause copies the files while the writers keep running.
	NoPause bool `json:",omitempty"`
	// MaxPause is how long writers may be paused before the backup fails.
	MaxPause time.Duration `json:",omitempty"`
	// Continuous is "postgres" to also store the database's write-ahead log, every few seconds. While its job runs,
	// the database is then never paused.
	Continuous string `json:",omitempty"`
	// Rehearse is the time between the rehearsals of a continuous backup. NoRehearsal turns them off.
	Rehearse    time.Duration `json:",omitempty"`
	NoRehearsal bool          `json:",omitempty"`
}

// VolumeBackupSelector narrows down the backups of a volume name. Empty fields select everything.
type VolumeBackupSelector struct {
	Instance string `json:",omitempty"` // such as db[1], if several instances have a volume with the name
	Backup   string `json:",omitempty"` // an ID, a unique prefix of one, or "latest"
	// At is the moment to restore or download, if the backups are continuous. Without it, "latest" includes the whole
	// log, and an ID only the part up to the end of that backup.
	At time.Time `json:",omitzero"`
}

// VolumeBackupExpiry is a request to let backups expire early. Backup is required, and can also be "all".
type VolumeBackupExpiry struct {
	VolumeBackupSelector
	After time.Duration `json:",omitempty"` // the age at which they expire
}

// VolumeBackup describes a complete backup in one store.
type VolumeBackup struct {
	ID       string // restic's snapshot ID
	To       string // the store
	Volume   string
	Instance string // such as db[0]
	NodeName string
	Time     time.Time     // when the backup started, or a continuous one ended, by the leader's clock
	Expires  time.Time     // it is never deleted before this time
	Dump     bool          `json:",omitempty"` // the backup is the output of VolumeBackupPolicy.Command
	Files    int64         // number of files
	Size     int64         // bytes before deduplication and compression
	Added    int64         // bytes that the backup added to the store
	Paused   time.Duration `json:",omitempty"`
	// AfterStop marks the last backup that a volume gets when its job is stopped, purged or scaled down.
	AfterStop bool `json:",omitempty"`
	// Earlier means that the instance's newest backup has other data: its volume was released or recreated in between.
	Earlier bool `json:",omitempty"`
	// Foreign means that another cluster with the same ID has made the backup. See Ancestry.
	Foreign bool `json:",omitempty"`
	// Damaged means that the backup's repository has failed a check. The backup itself may still be readable.
	Damaged bool `json:",omitempty"`

	// With the database's log, the backup can restore any moment from LogSince to LogUntil. Only listings have them.
	LogSince, LogUntil time.Time `json:",omitzero"`
}

// VolumeBackupList holds the backups from all stores, along with an error for each store that failed.
type VolumeBackupList struct {
	Backups []VolumeBackup // newest first; never nil
	Errors  []BackupError
}

// VolumeBackupStage is what a running backup is doing.
type VolumeBackupStage string

// The stages of a backup, in order.
const (
	BackupWaiting   VolumeBackupStage = "waiting" // for other backups to end
	BackupCopying   VolumeBackupStage = "copying"
	BackupPaused    VolumeBackupStage = "paused"    // copying what has changed, while the writers are paused
	BackupUploading VolumeBackupStage = "uploading" // the changes that were kept on the node
	BackupChecking  VolumeBackupStage = "checking"
)

// VolumeBackupProgress describes a running backup.
type VolumeBackupProgress struct {
	Instance, To  string
	Stage         VolumeBackupStage
	Copied, Total int64  // bytes; Total is 0 if it is unknown
	Message       string `json:",omitempty"` // only for a rehearsal: what it is doing
}

// VolumeBackupStatus is what the cluster knows about the backups of one node's volume in one store.
type VolumeBackupStatus struct {
	To    string        // the store
	Every time.Duration // 0 if no job asks for backups anymore
	Since time.Time     // when backups were first asked for
	// Off means that a job goes on using the volume, although its backups have ended.
	Off bool `json:",omitempty"`
	// Stopped is when the volume's job stopped, while its last backup is outstanding.
	Stopped time.Time `json:",omitzero"`
	// LastGood is the VolumeBackup.Time of the latest backup of this data, or zero if there is none.
	LastGood time.Time `json:",omitzero"`
	// Unchanged is the latest time at which the volume had nothing that this backup lacks, if that was looked at.
	Unchanged time.Time `json:",omitzero"`
	// Lag is how long a change may take to reach the store. It is zero unless the backups follow the changes.
	Lag      time.Duration `json:",omitempty"`
	Size     int64         `json:",omitempty"` // bytes in the latest backup
	Dump     bool          `json:",omitempty"`
	ReadBack time.Time     `json:",omitzero"`  // when a part of the stored data was last read back
	Error    string        `json:",omitempty"` // why the latest attempt failed
	Damage   string        `json:",omitempty"` // what reading back has found; LastGood can't be trusted then
	// StartedOver means that PostgreSQL has another system identifier than in the latest backup. No backup is made
	// until the old database is back, or somebody asks for one and accepts the loss.
	StartedOver bool `json:",omitempty"`
	// Newer is set if the volume was rolled back. The store has its data up to this moment. As with StartedOver, no
	// backup is made until that data is restored, or somebody accepts its loss.
	Newer time.Time `json:",omitzero"`
	// WritersStopped means that the volume's node has confirmed a rollback, and nobody has decided yet.
	WritersStopped bool `json:",omitempty"`

	Log *LogBackupStatus `json:",omitempty"` // nil unless the backups are continuous
	// NotContinuous says why a PostgreSQL without a backup block gets ordinary backups.
	NotContinuous string `json:",omitempty"`
}

// MaxLogLag is how far the stored log of a database may be behind, and still count as current.
const MaxLogLag = 10 * time.Second

// LogBackupStatus describes the write-ahead log of a database in one store.
type LogBackupStatus struct {
	// Since is the start of the latest period in which any moment can be restored. It is zero until the log has a
	// backup to start from.
	Since time.Time `json:",omitzero"`
	// Until is the end of that period. It is zero while the log is at most ten seconds behind.
	Until time.Time `json:",omitzero"`
	// Unknown means that Until is zero, but that there is no leader to copy the log. See MarkUnknown.
	Unknown bool `json:",omitempty"`
	// Gap is when the log last broke off.
	Gap time.Time `json:",omitzero"`
	// Starting means that the database has not accepted a connection yet. After a restore, it replays the log first.
	Starting bool   `json:",omitempty"`
	Error    string `json:",omitempty"` // why the log can't be stored, or is more than a minute behind
}

// VolumeRestoreRequest is a request to restore a volume's files from a backup.
type VolumeRestoreRequest struct {
	VolumeBackupSelector
	// To is the node (see VolumeOrder.Node). It defaults to the volume's node. If that is out of reach, the choice
	// is that of a NodeRecovery. A volume without a node goes to the only ready one.
	To string `json:",omitempty"`
	// LostNode is the ID of a node. If it is set, the restore is refused unless the data that it replaces is on that
	// node, and out of reach.
	LostNode string `json:",omitempty"`
	// NotBefore refuses data that is older than this moment. If it is set, a store that can't be read is passed over.
	NotBefore time.Time `json:",omitzero"`
	// NoUndo deletes the data that is replaced, instead of keeping it in the node's trash.
	NoUndo bool `json:",omitempty"`

	Failover FailoverLoss `json:"-"` // only the leader sets it
}

// VolumeRestore is the source of a VolumeMove that restores a backup or recovers a copy.
type VolumeRestore struct {
	Source    RestoreSource `json:",omitempty"`
	ID        string
	Time      time.Time    `json:",omitzero"` // the moment that the data is from; only set for a backup
	Replay    LogReplay    `json:",omitempty"`
	Lineage   string       // names the data in the backup
	AfterStop bool         `json:",omitempty"` // see VolumeBackup
	Moment    string       `json:",omitempty"` // is the same for the backups that were copied in one pause
	Job       string       // the volume's owner, or only its namespace's prefix
	Replace   bool         `json:",omitempty"` // the user has accepted the loss of the volume's data
	NoUndo    bool         `json:",omitempty"` // see VolumeRestoreRequest
	Off       bool         `json:",omitempty"` // the machine of VolumeMove.From is off, so nobody stops its instances
	Failover  FailoverLoss `json:",omitzero"`  // zero unless a failover has begun the restore
}

// LogReplay says how much of a database's log a restore adds after the end of its backup. It is empty for none.
type LogReplay string

// The extents of a replay.
const (
	ReplayAll    LogReplay = "all"
	ReplayToTime LogReplay = "to-time" // up to VolumeRestore.Time
)

// VolumeRepository is a restic repository.
type VolumeRepository struct {
	Instance string
	Location string // for restic's --repo option
	Password string
}
