package backup

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/audit"
	"cube/agent/server/images"
	"cube/agent/server/keyring"
	"cube/agent/server/replica"
	"cube/agent/server/snapshots"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/seal"
	"cube/internal/lib/signal"
)

// Service implements api.Backups, and runs a Loop for each target while this server leads. It is safe for concurrent
// use.
type Service struct {
	replica   *replica.Replica
	keyring   *keyring.Service
	audit     *audit.Service
	snapshots *snapshots.Service
	images    *images.Service
	dataDir   string
	logger    hclog.Logger

	targets atomic.Pointer[[]Target]
	changed signal.Broadcast
	backups replica.LeaderLocal[*atomic.Pointer[backupSet]]

	lostLayers lostLayers
}

// New returns the service. The caller must run MarkDisks.
func New(r *replica.Replica, keyring *keyring.Service, audit *audit.Service, snapshots *snapshots.Service,
	images *images.Service, targets []Target, dataDir string, logger hclog.Logger) *Service {
	s := &Service{replica: r, keyring: keyring, audit: audit, snapshots: snapshots, images: images, dataDir: dataDir,
		logger: logger}
	s.SetBackups(targets)
	return s
}

// Lead writes the backups when they are due.
func (s *Service) Lead(l *replica.Leadership) {
	current := new(atomic.Pointer[backupSet])
	current.Store(s.newBackupSet(l))
	s.backups.Set(l, current)
	l.Go(func(context.Context) error { return s.runBackups(l) })
}

// AddSettings implements status.Configured.
func (s *Service) AddSettings(settings map[string]string, _ func(string) string) {
	settings["backup"] = strconv.Itoa(len(*s.targets.Load())) + " configured" // Directories may differ.
}

// backupSet holds the leader's backup loops for one version of the configuration.
type backupSet struct {
	ctx     context.Context // canceled when the set is replaced or leadership is lost
	cancel  context.CancelFunc
	changed <-chan struct{} // closed when the configuration changes
	targets []Target
	loops   []*Loop // one for each target
	since   time.Time
}

// SetBackups replaces the backup blocks. On the leader, it cancels backups that are in progress. The new loops read the
// time of the last backup from their stores, as they do after a leader election. SetBackups is safe for concurrent use.
func (s *Service) SetBackups(targets []Target) {
	targets = slices.Clone(targets)
	for i, t := range targets {
		targets[i].Store = withDataDir(t.Store, s.dataDir)
	}
	s.targets.Store(&targets)
	s.changed.Notify()
}

// Targets returns the current backup blocks. Use their stores rather than those of the configuration, which don't
// notice a missing disk.
func (s *Service) Targets() []Target { return *s.targets.Load() }

func (s *Service) newBackupSet(l *replica.Leadership) *backupSet {
	set := &backupSet{changed: s.changed.Wait(), since: time.Now()}
	set.ctx, set.cancel = context.WithCancel(l.Context())
	set.targets = *s.targets.Load()
	set.loops = s.backupLoops(l, set.targets)
	return set
}

// runBackups runs the backup loops until leadership is lost, and replaces them when the configuration changes.
func (s *Service) runBackups(l *replica.Leadership) error {
	for l.Context().Err() == nil {
		set := s.backups.Get(l).Load()
		var running sync.WaitGroup
		for _, loop := range set.loops {
			running.Go(func() { _ = loop.Run(set.ctx) }) // Run always returns nil.
		}
		select {
		case <-set.changed:
		case <-l.Context().Done():
		}
		set.cancel()
		running.Wait()
		s.backups.Get(l).Store(s.newBackupSet(l))
	}
	return nil
}

// BackupStatus returns the status of each backup block. Followers return only the configured values.
// Addresses and errors describe the operator's infrastructure, so they are hidden unless the caller in ctx can read all
// namespaces.
func (s *Service) BackupStatus(ctx context.Context) (targets []api.BackupTarget) {
	set := &backupSet{targets: *s.targets.Load()}
	if l := s.replica.Leadership(); l != nil {
		set = s.backups.Get(l).Load()
	}
	for i, t := range set.targets {
		status := api.BackupTarget{To: t.To, Every: t.Every, Unknown: true}
		if set.loops != nil {
			status = set.loops[i].Status()
		}
		if !api.PermissionsFrom(ctx).SeesAll() {
			status.To = fmt.Sprint("store ", i+1)
			if status.Error != "" {
				status.Error = "ask an operator for details"
			}
		}
		targets = append(targets, status)
	}
	return targets
}

// AddStatus adds the backup blocks and their problems to a status.
func (s *Service) AddStatus(ctx context.Context, out *api.ClusterStatus) {
	out.Backups = s.BackupStatus(ctx)
	l := s.replica.Leadership()
	if l == nil {
		return
	}
	for _, t := range out.Backups {
		if p, ok := wording.BackupProblem(s.replica.Name(), t, s.backups.Get(l).Load().since, time.Now()); ok {
			out.Problems = append(out.Problems, p)
		}
	}
}

func (s *Service) backupLoops(l *replica.Leadership, targets []Target) (loops []*Loop) {
	source := func(ctx context.Context) (*fsm.Snapshot, *seal.Key, error) {
		// A deposed leader must not write a backup that looks newer than those of its successor.
		snapshot := s.replica.Snapshot()
		if err := s.replica.VerifyLeadership(ctx, l); err != nil {
			return nil, nil, err
		}
		key, err := s.keyring.ClusterKey()
		if err == nil {
			_, err = keyring.OpenKeys(snapshot, key) // A restore may have replaced the key in the meantime.
		}
		return snapshot, key, err
	}
	for _, target := range targets {
		loops = append(loops, NewLoop(target, source, s.images, s.notifyBackupFailure, s.logger.Named("backup")))
	}
	return loops
}

// notifyBackupFailure queues a notification, if there are any receivers.
func (s *Service) notifyBackupFailure(failure api.BackupError) {
	if len(s.replica.Snapshot().NotifyCursors()) == 0 {
		return
	}
	// This write only fails if leadership is lost. The next leader tries the backup again and reports its own failure.
	_ = s.replica.LoopState("backup").Apply(&fsm.RecordBackupFailure{BackupError: failure})
}
