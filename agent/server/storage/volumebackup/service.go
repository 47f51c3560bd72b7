// Package volumebackup backs up volumes with restic, reads the stored data back, and restores it.
//
// The leader drives everything. It calls a node with an order and a handler for one repository, so nodes never see a
// store's credentials. The sealed manifests in a store are the only record of which backups exist.
//
// A repository only ever belongs to one uninterrupted history of one volume. A restore of the volume or of the cluster,
// a release, and damage each end it, and the next backup starts another. Retention only looks at the current
// repository, so none of these events can lead to the deletion of earlier backups.
//
// Nodes and jobs can't destroy backups. A node's indexes only enter a repository once the leader has compared them
// with the data, and a job's policy never shortens the expiry that is signed into a manifest.
//
// The files log_*.go add continuous backups. A follower copies a database's log to an archive. A base is a copy of the
// running database's files, with a label and a place in that archive. A restore adds the label and the log to them.
package volumebackup

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/audit"
	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/replica"
	"cube/agent/server/storage/backup"
	"cube/agent/server/storage/volumes"
	"cube/api"
	"cube/internal/lib/restic"
	"cube/internal/lib/share"
)

const (
	// maxTransfers is the size of each pool. All data crosses the leader, and restic needs about 100 MiB there.
	maxTransfers = 2
	// maxSuspects bounds the queue of extra checks. The daily ones find whatever it drops.
	maxSuspects = 8
	// minDailyBytes keeps a node or a caller from holding a place in a pool with a trickle. It is 100 kbit/s.
	minDailyBytes = 1 << 30
)

// Service implements api.VolumeBackups. It is safe for concurrent use.
type Service struct {
	Restic  restic.Twin      // nil except in tests; set before the first use
	Volumes *volumes.Service // likewise, but never nil

	replica    *replica.Replica
	keyring    *keyring.Service
	audit      *audit.Service
	dispatcher *dispatcher.Service
	backups    *backup.Service
	tempDir    string
	logger     hclog.Logger

	volumes      share.Pool // one backup or check at a time for each lineage
	firstBackups share.Pool // see asFirstBackup
	readers      readers
	suspects     chan *manifest // backups that a reader has found damaged
	// These are shared among namespaces. They are separate so that a restore never waits for anything else.
	transfers, restores, downloads share.ByRoot
	listings                       share.Pool // by caller

	lastListed sync.Map // listed by workKey; only on the leader
	followers  sync.Map // *follower by logKey; only on the leader
	latest     sync.Map // *manifest by logKey; likewise
	logPools   sync.Map // *share.ByRoot by store
}

// New returns the service, and deletes the temporary files that a crash has left in the server's data directory.
func New(r *replica.Replica, keyring *keyring.Service, audit *audit.Service, dispatcher *dispatcher.Service,
	backups *backup.Service, dataDir string, logger hclog.Logger) *Service {
	tempDir := filepath.Join(dataDir, "restic") // /tmp may be in memory, and restic's cache grows with the repository.
	if err := os.RemoveAll(tempDir); err != nil {
		logger.Warn("failed to delete restic's temporary files", "error", err)
	}
	return &Service{replica: r, keyring: keyring, audit: audit, dispatcher: dispatcher, backups: backups,
		tempDir: tempDir, logger: logger.Named("backup"), suspects: make(chan *manifest, maxSuspects)}
}

// Lead runs the backups, checks and rehearsals when they are due.
func (s *Service) Lead(l *replica.Leadership) {
	schedule := &scheduleLoop{State: s.replica.LoopState("volume-backup"), stores: s.addresses, work: s.runDue,
		look: s.backUpChanges, followLogs: s.followLogs, baseDue: s.baseDue}
	l.Go(schedule.Run)
	l.Go(s.verifySuspects)
	l.Go(s.watchPresence)
	l.Go(s.findDatabases)
	l.Go(s.stopOutdatedWriters)
	l.Go(s.rehearseWhenDue)
}

func (s *Service) addresses() (out []string) {
	for _, t := range s.backups.Targets() {
		out = append(out, t.To)
	}
	return out
}

// begin returns the stores, and a context that ends with this leadership. After a success, the caller must call end.
func (s *Service) begin(ctx context.Context) (_ context.Context, stores []store, end func(), _ error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, nil, nil, err
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, nil, nil, err
	}
	leads := func(ctx context.Context) error { return s.replica.VerifyLeadership(ctx, l) }
	for i, t := range s.backups.Targets() {
		stores = append(stores, store{Store: t.Store, to: t.To, alias: fmt.Sprint("store ", i+1), key: key,
			ancestry: s.replica.Snapshot().Ancestry(), leads: leads, leadership: l.Context(), tempDir: s.tempDir,
			twin: s.Restic})
	}
	if len(stores) == 0 {
		return nil, nil, nil, s.noStore()
	}
	ctx, end = l.Bind(ctx)
	return ctx, stores, end, nil
}

// beginIn is like begin for one store.
func (s *Service) beginIn(ctx context.Context, to string) (_ context.Context, _ store, end func(), _ error) {
	ctx, stores, end, err := s.begin(ctx)
	if err != nil {
		return nil, store{}, nil, err
	}
	if i := slices.IndexFunc(stores, func(s store) bool { return s.to == to }); i >= 0 {
		return ctx, stores[i], end, nil
	}
	end()
	return nil, store{}, nil, failure("the store is no longer configured")
}

// orLeaderChange returns err, unless this server no longer leads. Work in the stores can then fail in many ways, for
// example because a node has disconnected. So it replaces err with an error that tells the caller to ask the new
// leader.
func orLeaderChange(ctx context.Context, stores []store, err error) error {
	if err == nil {
		return nil
	}
	if stores[0].leadership.Err() != nil || replica.LostLeadership(stores[0].leads(ctx)) {
		return api.Errorf(api.CodeUnknown, "the leader changed before it had finished")
	}
	return err
}

func (s *Service) noStore() error {
	return api.Errorf(api.CodeInvalid, "the cluster has no store for backups: add a backup block to its settings with 'cube settings apply'. See 'cube docs volume-backups'")
}

// withPoolUnit runs work once the holder has a unit of the pool.
func withPoolUnit[H comparable](ctx context.Context, pool *share.PoolOf[H], holder H, rule share.Rule,
	work func() error) error {
	if pool.Wait(ctx, holder, rule) != nil {
		return context.Cause(ctx)
	}
	defer pool.Release(holder, 1)
	return work()
}

// inPool runs work as one of a pool's maxTransfers.
func inPool[H comparable](ctx context.Context, pool *share.PoolOf[H], holder H, work func() error) error {
	return withPoolUnit(ctx, pool, holder, share.Soft(maxTransfers), work)
}

// exclusively runs work as a transfer, while nothing else writes to the lineage's repositories or checks them.
func (s *Service) exclusively(ctx context.Context, namespace, volume, lineage string, work func() error) error {
	return s.withTurns(ctx, namespace, []string{turnOf(volume, lineage)}, work)
}

func turnOf(volume, lineage string) string { return volume + " " + lineage }

// withTurns is like exclusively for several lineages, which count as one transfer. They must be sorted.
func (s *Service) withTurns(ctx context.Context, namespace string, turns []string, work func() error) error {
	if len(turns) == 0 {
		return inPool(ctx, &s.transfers, api.RootNamespace(namespace), work)
	}
	return s.withTurn(ctx, turns[0], func() error { return s.withTurns(ctx, namespace, turns[1:], work) })
}

// withTurn is for work on a lineage's row that transfers nothing.
func (s *Service) withTurn(ctx context.Context, turn string, work func() error) error {
	return withPoolUnit(ctx, &s.volumes, turn, share.Each(1), work)
}
