package volumebackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/internal/lib/background"
	"cube/internal/lib/pgwal"
	"cube/internal/lib/stall"
	"cube/internal/protocol/rpc"
)

// formatMoment formats a time so that -at takes it.
func formatMoment(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.999Z") }

// findData is like findFor for a caller who wants the data. The result's replay and Time say how much log goes with it.
func (s *Service) findData(ctx context.Context, stores []store, name string,
	of api.VolumeBackupSelector) (*manifest, error) {
	f, err := s.find(ctx, stores, name, of.Instance)
	if err != nil {
		return nil, err
	}
	return f.selectBackup(ctx, of)
}

func (f found) selectBackup(ctx context.Context, of api.VolumeBackupSelector) (m *manifest, _ error) {
	p, id := api.PermissionsFrom(ctx), cmp.Or(of.Backup, "latest")
	if id == "latest" && !of.At.IsZero() {
		id = ""
	}
	selected, err := f.selected(id)
	if err != nil && id == "latest" { // The refusal offers backups, and must say how far their logs reach.
		_ = measureLogs(ctx, f.backups)
		selected, err = f.selected(id)
	}
	if err != nil {
		return nil, err
	}
	if err := authorize(p, api.CapExec, selected); err != nil {
		return nil, err
	}
	switch {
	case id == "latest":
		m, err = f.withAllLog(ctx, selected[0])
	case id == "":
		past := where(selected, func(m *manifest) bool {
			return !m.Foreign && m.repository.ancestry.Includes(m.Ancestry, of.At)
		})
		m, err = f.backupAtTime(ctx, past, of.At)
	case !of.At.IsZero():
		m, err = f.backupAtTime(ctx, selected, of.At)
	default:
		m = selected[0]
	}
	if err != nil {
		return nil, errorFor(p, err)
	}
	return m, authorize(p, api.CapExec, []*manifest{m})
}

// measureLogs sets LogSince, LogUntil and hole.
func measureLogs(ctx context.Context, backups []*manifest) (err error) {
	indexes := map[[2]string]walarchive.Index{}
	for _, m := range where(backups, (*manifest).isBase) {
		key := [2]string{m.repository.to, m.Log.Archive}
		if _, ok := indexes[key]; !ok {
			indexes[key], err = m.repository.archive(m.Log.Archive).List(ctx)
			if err != nil {
				return err
			}
		}
		_, m.LogUntil, m.hole = indexes[key].Reach(m.Log.End.Page())
		if m.LogUntil.Before(m.Log.Complete) {
			m.LogUntil = time.Time{}
		} else {
			m.LogSince = m.Log.Complete
		}
	}
	return nil
}

// basesFor returns each store's newest base with the history of a backup.
func (f found) basesFor(newest *manifest) []*manifest {
	seen := map[string]bool{}
	return where(f.backups, func(m *manifest) bool {
		if !m.isBase() || seen[m.To] || !m.sameHistory(newest) {
			return false
		}
		if m.Damaged && m != newest {
			return false
		}
		seen[m.To] = true
		return true
	})
}

// sameHistory reports whether two backups are of the same data, with no restore of the volume or cluster between them.
func (m *manifest) sameHistory(o *manifest) bool {
	return m.fullName() == o.fullName() && m.Foreign == o.Foreign &&
		m.Lineage == o.Lineage && m.Restore == o.Restore && m.Ancestry.Equal(o.Ancestry)
}

// furthestBase returns the backup whose measured log reaches furthest. That can be an older one: the newest may be
// from a stop after which the database has run again, or be in a store whose log is behind.
func (f found) furthestBase(newest *manifest) *manifest {
	best := newest
	for _, m := range f.basesFor(newest) {
		if m.LogUntil.After(api.Latest(best.Time, best.LogUntil)) {
			best = m
		}
	}
	return best
}

// suggest names a backup for the advice in an error message. If the backup has a log, it adds the flag -at, because
// a restore by ID alone only replays the log up to the end of that backup.
func (f found) suggest(newest *manifest) string {
	m := f.furthestBase(newest)
	until := m.LogUntil
	if cluster := m.repository.ancestry; !m.Foreign && !cluster.Includes(m.Ancestry, until) {
		until = cluster.ForkedAt(m.Ancestry)
	}
	if m.LogUntil.IsZero() || until.Before(m.LogSince) {
		return newest.String()
	}
	return fmt.Sprintf("%s with -at %s", m, formatMoment(until))
}

// withAllLog returns the backup whose log reaches furthest, set to replay that log.
func (f found) withAllLog(ctx context.Context, newest *manifest) (*manifest, error) {
	if err := measureLogs(ctx, f.basesFor(newest)); err != nil {
		return nil, err
	}
	best := f.furthestBase(newest)
	cluster := best.repository.ancestry
	switch {
	case !best.isBase():
		return best, nil
	case best.hole != nil:
		return nil, best.explainBreak(best.hole)
	case f.onlyPast && !cluster.Includes(best.Ancestry, best.LogUntil):
		return best.replayed(api.ReplayToTime, api.Latest(best.LogSince, cluster.ForkedAt(best.Ancestry))), nil
	case !cluster.Includes(best.Ancestry, best.LogUntil):
		return nil, public{api.Errorf(api.CodeAmbiguous, "other servers have continued the log of volume %s since this cluster was restored: use -at %s for this cluster's past, or -at %s with backup %.8s for their data",
			f.name, formatMoment(cluster.ForkedAt(best.Ancestry)), formatMoment(best.LogUntil), best.ID)}
	}
	return best.replayed(api.ReplayAll, api.Latest(best.Time, best.LogUntil)), nil
}

// backupAtTime returns the newest of the backups whose log covers the given time.
func (f found) backupAtTime(ctx context.Context, backups []*manifest, at time.Time) (*manifest, error) {
	if err := measureLogs(ctx, backups); err != nil {
		return nil, err
	}
	var best, before, after *manifest
	for _, m := range where(backups, func(m *manifest) bool { return !m.LogUntil.IsZero() }) {
		switch {
		case m.Instance != backups[0].Instance:
			return nil, public{f.severalInstances(backups[0], m)}
		case m.LogSince.After(at):
			after = m
		case !m.LogUntil.Before(at):
			if best == nil || (best.Damaged && !m.Damaged) {
				best = m
			}
		case before == nil || m.LogUntil.After(before.LogUntil):
			before = m
		}
	}
	if best != nil {
		return best.replayed(api.ReplayToTime, at), nil
	}
	if err := f.storeError(); err != nil {
		return nil, failure("%v. Without that store, %v", err, outOfRange(at, before, after))
	}
	return nil, public{outOfRange(at, before, after)}
}

func outOfRange(at time.Time, before, after *manifest) error {
	advice := `no backup has a log for it. That takes continuous = "postgres" in the backup block`
	switch {
	case before != nil && after != nil:
		advice = fmt.Sprintf("the log has a gap. Use -at %s or -at %s", formatMoment(before.LogUntil), formatMoment(after.LogSince))
	case before != nil && before.hole != nil:
		advice = before.explainBreak(before.hole).Error()
	case before != nil:
		advice = "the log ends earlier. For its last moment, use -at " + formatMoment(before.LogUntil)
	case after != nil:
		advice = "the log starts later. For its first moment, use -at " + formatMoment(after.LogSince)
	}
	return api.Errorf(api.CodeInvalid, "cannot restore to %s: %s", formatMoment(at), advice)
}

// explainBreak adds to a *walarchive.BrokenError what can still be restored.
func (m *manifest) explainBreak(err error) error {
	broken, ok := errors.AsType[*walarchive.BrokenError](err)
	switch {
	case !ok:
		return err
	case broken.Until.Before(m.Log.Complete):
		return failure("%w. For the data before it, restore backup %s by its ID", broken, m)
	}
	return failure("%w. For the last moment before it, restore with -at %s", broken, formatMoment(broken.Until))
}

// replayed returns a copy of the manifest that stands for its data at a later moment.
func (m *manifest) replayed(extent api.LogReplay, at time.Time) *manifest {
	c := *m
	if extent != "" {
		c.replay, c.Time = extent, at
	}
	return &c
}

// replayLog is the log that goes with a backup.
type replayLog struct {
	pgwal.Span
	base  *manifest
	own   walarchive.Index // up to the end of the base
	index walarchive.Index // from there on

	mu  sync.Mutex
	err error // of the first read that failed
}

// openLog returns nil if the backup is not a base. The log always reaches the end of the base.
func (m *manifest) openLog(ctx context.Context) (_ *replayLog, err error) {
	b := m.Log
	if b == nil {
		return nil, nil
	}
	l := &replayLog{Span: b.Span, base: m}
	l.own, err = m.openOwnLog(ctx)
	if err != nil || m.replay == "" {
		return l, err
	}
	l.index, err = m.repository.archive(b.Archive).List(ctx)
	if err != nil {
		return nil, err
	}
	end, until, err := l.index.Reach(b.End.Page())
	switch {
	case until.Before(m.Time) && m.Time.After(b.Complete): // The store had more when the user agreed to the loss.
		err = &walarchive.BrokenError{At: end, Until: until}
	case m.replay == api.ReplayToTime:
		end, err = pgwal.Find(l.index.Open(ctx, b.End.Page()), b.End.Page(), m.Time)
		if broken, ok := errors.AsType[*walarchive.BrokenError](err); ok && !broken.Until.Before(m.Time) {
			err = nil
		} else if errors.Is(err, pgwal.ErrFormat) {
			err = failure("%w", err)
		}
	}
	l.End = max(end, b.End)
	return l, m.explainBreak(err)
}

func (l *replayLog) open(ctx context.Context) io.Reader {
	b := l.base.Log
	own := ownLogReader{l.base, io.LimitReader(l.own.Open(ctx, b.Start), b.Size())}
	return stall.Reader(ctx, io.LimitReader(io.MultiReader(own, l.index.Open(ctx, b.End)), l.Size()))
}

type ownLogReader struct {
	base *manifest
	log  io.Reader
}

func (r ownLogReader) Read(p []byte) (int, error) {
	n, err := r.log.Read(p)
	return n, r.base.ownLogError(err)
}

// isFinal reports whether reading a log again would fail in the same way.
func isFinal(err error) bool { return walarchive.EndsArchive(err) || isDamage(err) }

// send lets a node restore a backup with its log, if it has one.
func (l *replayLog) send(ctx context.Context, to rpc.Worker, order rpc.RestoreOrder, repository http.Handler) error {
	if l != nil {
		order.Log = &l.Span
		order.Size += l.Size()
		repository = rpc.WithLog(repository, l.writeTo)
	}
	err := to.RestoreVolume(ctx, order, repository)
	if err == nil {
		return nil
	}
	return cmp.Or[error](l.failure(), public{err})
}

func (l *replayLog) writeTo(ctx context.Context, w io.Writer) {
	if !l.mu.TryLock() { // Each reader holds a piece in memory, and a node only needs one.
		return
	}
	defer l.mu.Unlock()
	_, err := io.Copy(w, l.open(ctx))
	if isFinal(err) { // After other errors, the restore retries.
		l.err = l.base.explainBreak(err)
	}
}

func (l *replayLog) failure() error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// addTo writes the tar archive that dump produces, with the log.
func (l *replayLog) addTo(ctx context.Context, w io.Writer, dump func(io.Writer) error) error {
	if l == nil {
		return dump(w)
	}
	volume := background.Pipe(ctx, func(_ context.Context, out *io.PipeWriter) error { return dump(out) })
	defer volume.Close()
	return l.base.explainBreak(l.AddToArchive(w, volume, redactingReader{l.open(ctx)}))
}

// redactingReader reads a log for a caller who may not learn anything about the store.
type redactingReader struct{ log io.Reader }

func (r redactingReader) Read(p []byte) (int, error) {
	n, err := r.log.Read(p)
	failed := err != nil && err != io.EOF
	if failed && !isFinal(err) {
		err = errors.New("the store failed to return the database's log")
	}
	return n, err
}
