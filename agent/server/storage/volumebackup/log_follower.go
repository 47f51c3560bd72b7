package volumebackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/backoff"
	"cube/internal/lib/pgwal"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
	"cube/internal/lib/stall"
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

// round is the outcome of one attempt to copy the log.
type round struct {
	started time.Time
	err     error
	behind  bool

	// These are only set without err.
	database *walarchive.Database
	base     logBase   // what a backup would start from; End and Complete are where and when the database's log ended
	stored   pgwal.LSN // the end of the archive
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
			from.row = runningWriter(state, from.NodeID, v.Volume, from.task.Name)
			return v, from, true
		}
	}
	return v, nil, false
}

// runningWriter returns an instance of a task that runs on a volume, even if it is about to stop, or else a zero row.
func runningWriter(state *fsm.Snapshot, node, volume, task string) model.AllocationRow {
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
		for signal.Pause(ctx, time.Second) {
			more := f.report()
			if !more {
				return
			}
		}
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

func (f *follower) copyOnce(ctx context.Context) round {
	r := round{started: f.service.replica.Time()}
	r.err = f.copy(ctx, &r)
	if walarchive.EndsArchive(r.err) {
		f.endArchive(f.archive(), r.err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.rounds.Notify()
	f.last = r
	switch {
	case errors.Is(r.err, errNotRunning), errors.Is(r.err, walarchive.ErrStarting): // The database gets no writes.
		f.began = r.started
	case r.err == nil && !r.behind:
		f.stored = r.base.Complete
	}
	return r
}

func (f *follower) copy(ctx context.Context, r *round) error {
	ctx, to, end, err := f.service.beginIn(ctx, f.key.to)
	if err != nil {
		return err
	}
	defer end()
	v, from, _ := f.find()
	if from == nil {
		return public{errNotRunning}
	}
	if err := f.resume(ctx, to); err != nil {
		return err
	}
	ctx, cancel := stall.WithTimeout(ctx, logPatience+from.policy.MaxPause, failure("the database does not respond"))
	defer cancel()
	if err := f.connect(ctx, to, from); err != nil {
		return f.disconnectOnError(err)
	}
	d := f.database
	r.database = d
	r.base = logBase{Span: pgwal.Span{Layout: d.Layout}, System: d.System,
		Complete: f.service.replica.Time().Truncate(time.Millisecond)}
	r.base.End, err = d.Flushed(ctx)
	if err != nil {
		return f.disconnectOnError(err)
	}
	pool := f.service.logPool(to.to)
	if err := pool.Wait(ctx, from.job.RootNamespace(), share.Soft(maxLogCopies)); err != nil {
		return failure("the store is busy with the logs of other databases")
	}
	defer pool.Release(from.job.RootNamespace(), 1)
	return f.store(ctx, to, to.archivePrefix(from.job.Namespace(), v), r)
}

// store extends the archive, or starts one.
func (f *follower) store(ctx context.Context, to store, prefix string, r *round) error {
	b := &r.base
	read := func(ctx context.Context, from, to pgwal.LSN) ([]byte, error) {
		data, err := f.database.Read(ctx, from, to)
		return data, f.disconnectOnError(err)
	}
	b.Archive = f.archive()
	if f.writer != nil && strings.HasPrefix(b.Archive, prefix) {
		if !strings.HasPrefix(b.Archive, prefix+b.identity()) {
			return public{walarchive.ErrOtherHistory}
		}
		done, err := f.writer.Copy(ctx, read, b.End, b.Complete)
		r.behind = !done
		if errors.Is(err, walarchive.ErrOtherHistory) {
			f.step(backupstate.LogDiverged{Archive: b.Archive, At: f.service.replica.Time().UTC()})
			_ = f.save() // The next report tries again.
		}
		r.stored = f.writer.End()
		return err
	}
	b.Archive = prefix + b.identity() + newRepositoryName("", "", b.Complete)
	w, err := to.archive(b.Archive).Create(ctx, read, b.End, b.Complete)
	if err != nil {
		return err
	}
	f.writer = w
	r.stored = w.End()
	f.step(backupstate.ArchiveStarted{Name: b.Archive})
	return f.save()
}

// resume finds the end of the archive. It comes first, so that a new leader knows that even if the database is gone.
func (f *follower) resume(ctx context.Context, to store) error {
	name := f.archive()
	if a := to.archive(name); f.writer != nil && f.writer.Archive.Folder == a.Folder {
		f.writer.Archive = a // The store's settings may have changed.
		return nil
	}
	f.writer = nil
	if name == "" {
		return nil
	}
	x, err := to.archive(name).List(ctx)
	if err != nil {
		return err
	}
	f.mu.Lock()
	f.stored = x.Until()
	f.mu.Unlock()
	f.writer, err = x.Resume(ctx)
	return err
}

func (f *follower) connect(ctx context.Context, to store, from *source) (err error) {
	var slots []string
	for _, address := range f.service.addresses() {
		slots = append(slots, to.slotFor(address))
	}
	switch {
	case from.row.ID == 0 || !f.service.dispatcher.Reaches(f.service.replica.Snapshot().Node(from.NodeID)):
		return errNotRunning
	case f.database != nil && slices.Equal(slots, f.slots):
		return f.checkAgain(ctx)
	}
	f.disconnect()
	f.slots = slots
	f.checkDue = time.Now().Add(logPatience)
	f.database, err = walarchive.Connect(ctx, walarchive.Config{Instance: f.service.instance(from.row),
		Locate: locator(f.service.replica.Snapshot(), from), Slot: to.slotFor(to.to), AllSlots: slots,
		Accepted: func(ctx context.Context) error {
			if err := to.leads(ctx); err != nil {
				return err
			}
			f.step(backupstate.SlotAccepted{})
			return f.save()
		}})
	if err == nil {
		f.step(backupstate.DatabaseAnswered{System: f.database.System})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == walarchive.ErrNotPostgreSQL && f.log.Slot { // It has answered before, so it is probably crashing.
		return fmt.Errorf("PostgreSQL does not answer: see 'cube task logs %s'", from.job.Name)
	}
	return err
}

// checkAgain repeats the check of the database's settings if that is due or requested. It ignores all errors except
// refusals: the check needs a second connection, and the copying must continue if the database has none to spare.
func (f *follower) checkAgain(ctx context.Context) error {
	asked := f.checkAsked.Swap(false)
	if !asked && time.Now().Before(f.checkDue) {
		return nil
	}
	f.checkDue = time.Now().Add(logPatience)
	if err := f.database.Prepare(ctx); walarchive.IsRefusal(err) {
		return err
	}
	return nil
}

// triggerRound starts the next round at once.
func (f *follower) triggerRound() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

func (s *Service) instance(row model.AllocationRow) walarchive.Instance {
	return func(ctx context.Context, r api.ExecRequest) (io.ReadWriteCloser, error) {
		worker, err := s.dispatcher.WorkerOf(row.Node)
		if err != nil {
			return nil, err
		}
		return worker.Exec(ctx, row.ID, r)
	}
}

// locator returns the function that walarchive.Connect needs.
func locator(state *fsm.Snapshot, from *source) func(string) string {
	task := from.task
	if j := state.JobVersion(from.row.Job, from.row.Version); j != nil {
		task = j.Task(from.row.Task)
	}
	return func(directory string) (inVolume string) {
		directory = path.Clean(directory) + "/"
		longest := 0 // the length of the deepest mount that contains the directory
		for _, r := range task.ForSlot(from.slot).Volumes {
			mount, part := path.Clean(r.Destination)+"/", r.MountedPath()
			n := state.Node(from.NodeID)
			if api.TraitsOf(task.Driver).HostFiles && n != nil && n.Volume(r.Source) != nil {
				mount, part = n.Volume(r.Source).Path+"/", ""
			}
			rest, inside := strings.CutPrefix(directory, mount)
			deepest := inside && len(mount) > longest
			belowDirectory := !inside && strings.HasPrefix(mount, directory)
			switch {
			case deepest && r.Source == from.Volume:
				inVolume, longest = path.Join(".", part, rest), len(mount)
			case deepest:
				inVolume, longest = "", len(mount)
			case belowDirectory && !r.Reads() && r.Seed == nil:
				return ""
			}
		}
		return inVolume
	}
}

// disconnectOnError closes the connection after an error of the database.
func (f *follower) disconnectOnError(err error) error {
	if err == nil {
		return nil
	}
	f.disconnect()
	return public{err}
}

func (f *follower) disconnect() {
	if f.database != nil {
		f.database.Close()
		f.database = nil
	}
}

func (f *follower) archive() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.Archive
}

// endArchive records a gap. The next round starts another archive, which then needs a backup.
func (f *follower) endArchive(name string, why error) {
	row := f.row()
	f.mu.Lock()
	e := backupstate.ArchiveEnded{Name: name, Until: cmp.Or(f.stored, f.began)}
	if broken, ok := errors.AsType[*walarchive.BrokenError](why); ok && !broken.Until.IsZero() {
		e.Until = broken.Until
	}
	row.Log = f.log
	if e.OpensGap(row) {
		f.gap = ": " + why.Error()
	}
	f.log = backupstate.Step(row, e).Log
	f.mu.Unlock()
	_ = f.save() // The next report tries again.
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
		if row := runningWriter(state, v.NodeID, v.Volume, b.Task); row.ID != 0 {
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

// report records the log's health, and tells whether there is more to follow.
func (f *follower) report() bool {
	_ = f.save() // The next call tries again.
	v, from, _ := f.find()
	row, _ := v.Store(f.key.to)
	if from == nil {
		return false
	}
	running := from.row.ID != 0
	if running && !from.row.Wanted() { // The instance is about to stop, so copy its log while that is possible.
		f.triggerRound()
	}
	return from.active || running || row.Log.Until.IsZero()
}

func (f *follower) row() backupstate.Store {
	v, _, _ := f.find()
	row, _ := v.Store(f.key.to)
	return row
}

// step changes the follower's copy of the log.
func (f *follower) step(e backupstate.Event) {
	row := f.row()
	f.mu.Lock()
	defer f.mu.Unlock()
	row.Log = f.log
	f.log = backupstate.Step(row, e).Log
}

// save brings the row up to date.
func (f *follower) save() error {
	_ = f.recording.Wait(context.Background(), "", share.Each(1)) // Only the context could fail it.
	defer f.recording.Release("", 1)
	v, from, _ := f.find()
	row, _ := v.Store(f.key.to)
	f.mu.Lock()
	l := f.health(row, f.service.replica.Time())
	f.mu.Unlock()
	if from == nil {
		return errVolumeChanged()
	}
	return f.record(v, l)
}

func (f *follower) record(v fsm.BackedUpVolume, l backupstate.Log) error {
	l.Until, l.Gap = l.Until.UTC(), l.Gap.UTC()
	if row, _ := v.Store(f.key.to); row.Log == l {
		return nil
	}
	f.reported = f.service.replica.Time()
	_, err := f.service.replica.Apply(&fsm.RecordVolumeLog{Volume: v.Ref, Lineage: v.Lineage,
		Restore: v.Restore, To: f.key.to, Log: l}, replica.LoopOrigin("volume-backup"))
	return err
}

// health returns what the row should say. f.mu must be held.
func (f *follower) health(row backupstate.Store, now time.Time) backupstate.Log {
	l := f.log
	l.On = true
	l.Starting = l.Starting || !l.Slot
	noRoundYet := f.stored.IsZero() && f.last.started.IsZero()
	switch {
	case noRoundYet && now.Sub(f.began) <= api.MaxLogLag: // The leader is new.
		l.Until = row.Log.Until
	case now.Sub(f.stored) > api.MaxLogLag:
		l.Until = cmp.Or(f.stored, row.Log.Until, row.LastGood, row.Since, now)
	default:
		l.Until = time.Time{}
	}
	l.Error = f.problem(row, now)
	return l
}

func (f *follower) problem(row backupstate.Store, now time.Time) string {
	err, behind := f.last.err, now.Sub(f.stored) > api.MaxLogLag
	stalled := now.Sub(api.Latest(f.stored, f.began)) > logPatience
	gap := "the log has a gap from " + formatMoment(f.log.Gap) + " until the next backup" + f.gap
	row.Log.System = f.log.System
	hasBase := f.log.Archive != "" && row.Bases.Archive == f.log.Archive
	switch {
	case row.Undecided().StartedOver:
		return startedOver + ": see 'cube status'"
	case !f.log.Gap.Equal(row.Log.Gap): // The notification gets this text.
		return gap
	case walarchive.IsRefusal(err):
		return oneLine(err)
	case stalled && (row.Log.Error == "" || now.Sub(f.reported) > logPatience):
		return oneLine(cmp.Or(err, errors.New("the log is more than a minute behind: the store or the database is slow")))
	case stalled: // The text of an error may differ with each attempt.
		return row.Log.Error
	case !f.log.Gap.IsZero() && !hasBase:
		return gap
	case behind && !errors.Is(err, errNotRunning): // A new leader must not notify again.
		return row.Log.Error
	}
	return ""
}
