package backup

import (
	"context"
	"fmt"
	"hash/crc32"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/audit"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/agent/server/images"
	"cube/agent/server/storage/snapshots"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

// Service implements api.Backups, and runs a Loop for each target while this server leads. It is safe for concurrent
// use.
type Service struct {
	WrapStore func(Store) Store // nil except in tests; set before the first use

	replica   *replica.Replica
	keyring   *keyring.Service
	audit     *audit.Service
	snapshots *snapshots.Service
	images    *images.Service
	dataDir   string
	logger    hclog.Logger

	backups replica.LeaderLocal[*loop.Follower[*backupSet]]

	mu      sync.Mutex
	blocks  []api.BackupStore // those that Targets has last seen; guarded by mu
	targets []Target          // one for each of blocks; guarded by mu

	lostLayers lostLayers
}

// New returns the service. The caller must run MarkDisks.
func New(r *replica.Replica, keyring *keyring.Service, audit *audit.Service, snapshots *snapshots.Service,
	images *images.Service, dataDir string, logger hclog.Logger) *Service {
	return &Service{replica: r, keyring: keyring, audit: audit, snapshots: snapshots, images: images, dataDir: dataDir,
		logger: logger}
}

// Lead writes the backups when they are due.
func (s *Service) Lead(l *replica.Leadership) {
	follower := &loop.Follower[*backupSet]{Leadership: l.Context(), Machine: s.replica.Machine(),
		Part: func(settings *api.Settings) any { return settings.Backups },
		Build: func(ctx context.Context, snapshot *fsm.Snapshot) *backupSet {
			targets := s.targetsIn(snapshot)
			return &backupSet{ctx: ctx, targets: targets, loops: s.backupLoops(l, targets), since: time.Now()}
		},
		Work: runBackups}
	s.backups.Set(l, follower)
	l.Go(follower.Run)
}

// backupSet holds the leader's backup loops for one version of the settings. New loops read the time of the last backup
// from their stores, as they do after an election.
type backupSet struct {
	ctx     context.Context // canceled when the set is replaced or leadership is lost
	targets []Target
	loops   []*Loop // one for each target
	since   time.Time
}

func runBackups(ctx context.Context, set *backupSet) error {
	var running sync.WaitGroup
	for _, loop := range set.loops {
		running.Go(func() { _ = loop.Run(ctx) }) // Run always returns nil.
	}
	running.Wait()
	return nil
}

// BackupStatus returns the status of each backup block. Followers return only the configured values.
// Addresses and errors describe the operator's infrastructure, so they are hidden unless the caller in ctx can read all
// namespaces.
func (s *Service) BackupStatus(ctx context.Context) []api.BackupTarget {
	set := &backupSet{targets: s.Targets()}
	if l := s.replica.Leadership(); l != nil {
		set = s.backups.Get(l).Current()
	}
	return set.status(ctx)
}

func (set *backupSet) status(ctx context.Context) (targets []api.BackupTarget) {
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

// AddProblems implements status.Reporter.
func (s *Service) AddProblems(ctx context.Context, list []api.Problem) []api.Problem {
	l := s.replica.Leadership()
	if l == nil || s.replica.Snapshot().Held() { // The hold is a problem of its own.
		return list
	}
	set := s.backups.Get(l).Current()
	for i, t := range set.status(ctx) {
		id := fmt.Sprintf("store/%08x", crc32.ChecksumIEEE([]byte(set.targets[i].To))) // Teams don't see the address.
		since := set.since
		if r := s.replica.Snapshot().ProblemRecord("", id); r != nil && r.Kind == api.KindBackupOverdue {
			since = time.Time{} // The backup was overdue before the election, so allow no new grace period.
		}
		if p, ok := wording.BackupProblem(s.replica.Name(), t, since, time.Now()); ok {
			p.ID = id
			list = append(list, p)
		}
	}
	return list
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
		loops = append(loops, NewLoop(target, source, s.replica.Snapshot, s.images, s.logger.Named("backup")))
	}
	return loops
}
