package volumebackup

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/backoff"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	// logInterval is the time between two copies of a log. It leaves half of api.MaxLogLag for the copy itself.
	logInterval = api.MaxLogLag / 2
	// logPatience is how long a database may be silent, and how long its log may be behind before that is a problem.
	logPatience   = time.Minute
	refusalRetry  = 30 * time.Second // each attempt runs a shell in the instance, and adds a line to its log
	mergeInterval = 15 * time.Minute
	maxLogCopies  = 8 // at a time, to each store; each takes up to 50 MiB
)

var errNotRunning = errors.New("the database is not running")

// logKey names the log of some data in a store. A move keeps it, and a restore changes it.
type logKey struct{ volume, lineage, restore, to string }

func logKeyOf(v fsm.BackedUpVolume, to string) logKey {
	return logKey{v.Volume, v.Lineage, v.Restore, to}
}

// followLogs starts a follower for each log that has work to do.
func (s *Service) followLogs(ctx context.Context, running *sync.WaitGroup, v fsm.BackedUpVolume, from *source) {
	for _, store := range v.Stores {
		key := logKeyOf(v, store.To)
		if s.follower(key) != nil {
			continue
		}
		continuous := from != nil && from.policy.Continuous != ""
		ended := continuous && !from.active && !store.Log.Until.IsZero()
		turnedOff := !continuous && store.Log == (backupstate.Log{System: store.Log.System})
		if ended || turnedOff {
			continue
		}
		f := &follower{service: s, key: key, log: store.Log, began: s.replica.Time(), wake: make(chan struct{}, 1)}
		s.followers.Store(key, f)
		running.Go(func() {
			defer s.followers.Delete(key)
			f.run(ctx)
		})
	}
}

func (s *Service) follower(key logKey) *follower {
	found, _ := s.followers.Load(key)
	f, _ := found.(*follower)
	return f
}

// follower copies a database's log to one store, wherever the database runs, and records how that goes.
type follower struct {
	service    *Service
	key        logKey
	wake       chan struct{} // asks for a round before its time
	rounds     signal.Broadcast
	checkAsked atomic.Bool // a backup wants the next round to check the settings

	// Only run uses these.
	database *walarchive.Database
	slots    []string // of all stores, when database was connected
	checkDue time.Time
	writer   *walarchive.Writer

	// recording keeps the changes to the row in order. Unlike mu, it is held while Raft commits.
	recording share.Pool
	reported  time.Time // when the row was last written; guarded by recording

	mu       sync.Mutex      // guards the fields below
	log      backupstate.Log // changed by step; health derives Until and Error
	stored   time.Time       // the store has all commits up to this moment
	began    time.Time       // lag before this time is not the log's problem
	last     round
	gap      string // why the latest archive ended
	bases    int    // backups that the log has asked for in quick succession
	lastBase time.Time
}

// find returns the data's row, and its source if that asks for continuous backups. ok is false if the data is gone.
func (f *follower) find() (v fsm.BackedUpVolume, from *source, ok bool) {
	state := f.service.replica.Snapshot()
	for _, v := range state.BackedUpVolumes() {
		if _, ok := v.Store(f.key.to); ok && logKeyOf(v, f.key.to) == f.key {
			found := sources{}
			for _, b := range state.VolumeBindingsOn(v.NodeID, v.Volume) {
				found.addJob(state, state.Job(b.Job))
			}
			from = found[v.VolumeKey]
			if from == nil || from.policy.Continuous == "" {
				return v, nil, true
			}
			from.row = RunningWriter(state, from.NodeID, v.Volume, from.task.Name)
			return v, from, true
		}
	}
	return v, nil, false
}

// RunningWriter returns an instance of a task that runs on a volume, even if it is about to stop, or else a zero row.
func RunningWriter(state *fsm.Snapshot, node, volume, task string) model.AllocationRow {
	for _, b := range state.VolumeBindingsOn(node, volume) {
		for row := range state.JobRows(b.Job) {
			if b.Borrowed || row.Phase != api.PhaseRunning {
				continue
			}
			if row.Node == node && row.Task == task && mounts(state, row, volume) {
				return row
			}
		}
	}
	return model.AllocationRow{}
}

// run returns when the job has stopped, the data is gone, or no slot is left after the backups were turned off.
func (f *follower) run(ctx context.Context) {
	if v, from, ok := f.find(); ok && from == nil {
		f.turnOff(ctx, v)
		return
	}
	var helpers sync.WaitGroup
	defer helpers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer f.disconnect()
	helpers.Go(func() { // A round may hang, so it can't report its own lag.
		defer cancel()
		f.report(ctx)
	})
	helpers.Go(func() {
		for signal.Pause(ctx, mergeInterval) {
			f.merge(ctx)
		}
	})
	failures := 0 // in a row
	for ctx.Err() == nil {
		start := time.Now()
		r := f.copyOnce(ctx)
		delay := logInterval
		switch {
		case walarchive.IsRefusal(r.err):
			delay = refusalRetry
			failures++
		case errors.Is(r.err, errNotRunning):
			delay = time.Second
			failures = 0
		case r.err != nil:
			delay = backoff.Delay(time.Second, logInterval, failures/3) // It doubles after every third failure.
			failures++
		case r.behind:
			delay = 0
			failures = 0
		default:
			failures = 0
		}
		signal.Wait(ctx, f.wake, start.Add(delay))
	}
}

func (f *follower) archive() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.Archive
}

func (f *follower) merge(ctx context.Context) {
	ctx, to, end, err := f.service.beginIn(ctx, f.key.to)
	if err != nil {
		return
	}
	defer end()
	name := f.archive()
	if v, from, _ := f.find(); from != nil && strings.HasPrefix(name, to.archivePrefix(from.job.Namespace(), v)) {
		err = f.service.exclusively(ctx, from.job.Namespace(), v.Volume, v.Lineage, func() error {
			x, err := to.archive(name).List(ctx)
			if err != nil {
				return err
			}
			return x.Merge(ctx)
		})
	}
	if walarchive.EndsArchive(err) {
		f.endArchive(name, err)
	} else if err != nil && ctx.Err() == nil {
		f.service.logger.Warn("failed to merge the pieces of a log", "volume", f.key.volume, "error", err)
	}
}

// turnOff drops the slots of a database whose backups are no longer continuous. The row keeps System, because a purged
// job still gets its last backup.
func (f *follower) turnOff(ctx context.Context, v fsm.BackedUpVolume) {
	err := f.record(v, backupstate.Log{Slot: f.log.Slot, System: f.log.System})
	if err != nil || !f.log.Slot {
		return
	}
	state := f.service.replica.Snapshot()
	for _, b := range state.VolumeBindingsOn(v.NodeID, v.Volume) {
		if row := RunningWriter(state, v.NodeID, v.Volume, b.Task); row.ID != 0 {
			attempt, cancel := context.WithTimeout(ctx, logPatience)
			err := walarchive.DropSlots(attempt, f.service.instance(row))
			cancel()
			if err == nil {
				_ = f.record(v, backupstate.Log{System: f.log.System}) // The next follower tries again.
				return
			}
			signal.Wait(ctx, f.wake, time.Now().Add(refusalRetry))
		}
	}
}
