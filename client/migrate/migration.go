// Package migrate moves sticky ephemeral disk data from a slot's previous instance to its replacement. If both are on
// the same node, the directory is renamed. Otherwise, it is copied via the servers.
package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/lib/model"
	"cube/internal/lib/signal"
	"cube/internal/lib/watchdog"
)

// Migration moves sticky data from a slot's previous allocation to a new one.
type Migration struct {
	Dir      string                   // the allocation's directory; it must exist
	Previous model.PreviousAllocation // who has the data, according to the servers; zero if nobody
	Remote   bool                     // Previous ran on another node
	// Local has the directories of the slot's allocations on this node from Previous on, newest first. A later one may
	// have taken the data without getting to report that.
	Local []string
	// Forgotten means that one of Local has had the disk. If Previous is remote, a restore has made the servers forget
	// that, and the data here may have been given up since. It only counts if the other node has none.
	Forgotten bool
	MountPath string // mount point inside the container; empty if the task uses the host path
	Never     bool   // see api.DiskMoveNever
	// Fetch opens the stream from another node; see rpc.DataMigrator.Fetch.
	Fetch func(ctx context.Context, previous api.ID, taken bool) (io.ReadCloser, error)
	// Progress receives frequent progress updates. It must not block.
	Progress func(api.Reason)
}

// Run gives the allocation its data directory, unless it has one. It fails if the slot has had data that it can't get,
// and that no user has given up.
//
// The returned note describes where the data came from or that it is missing. It is "" if there is nothing to report.
// If Run returns an error or the agent crashes, no incomplete data directory is left behind.
func (m *Migration) Run(ctx context.Context) (note api.Reason, err error) {
	data := DataDir(m.Dir)
	if _, err := os.Stat(data); err == nil {
		return "", nil
	}
	fetchFirst := m.Forgotten && m.Remote && !m.Previous.Abandoned && !m.Never
	if !fetchFirst {
		if err := m.takeLocal(); !errors.Is(err, os.ErrNotExist) {
			return "", err
		}
	}
	switch {
	case m.Previous.Allocation == 0:
		return "", EnsureDataDir(m.Dir)
	case m.Previous.Abandoned || m.Never:
		return reason.NoData.New(m.Previous.NodeName), EnsureDataDir(m.Dir)
	case !m.Remote:
		return "", errors.New("the sticky disk is no longer there")
	}
	start := time.Now()
	got, err := m.fetch(ctx, m.Previous)
	if fetchFirst && api.CodeOf(err) == api.CodeNotFound {
		if err := m.takeLocal(); !errors.Is(err, os.ErrNotExist) {
			return "", err
		}
	}
	if err != nil {
		return "", err
	}
	took := time.Since(start).Round(100 * time.Millisecond)
	note = reason.DataFetched.New(m.Previous.NodeName, got.Bytes, took)
	if got.SkippedLinks > 0 {
		note = reason.Join(note, reason.LinksSkipped.New(got.SkippedLinks))
	}
	return note, nil
}

// takeLocal takes over the newest data on this node. It returns os.ErrNotExist if there is none.
func (m *Migration) takeLocal() error {
	for _, dir := range m.Local {
		if err := os.Rename(DataDir(dir), DataDir(m.Dir)); !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return os.ErrNotExist
}

// fetch copies a previous allocation's data directory from another node. It retries on temporary errors but gives up if
// no new data arrives within retryTimeout.
func (m *Migration) fetch(ctx context.Context, f model.PreviousAllocation) (got Unpacked, err error) {
	partial := DataDir(m.Dir) + ".part"
	defer os.RemoveAll(partial)
	since := time.Now()
	var furthest int64
	breaks := 0
	for {
		if err := os.RemoveAll(partial); err != nil { // a crash may have left a partial directory
			return got, err
		}
		var temporary bool
		got, temporary, err = m.stream(ctx, f, partial)
		if err == nil {
			break
		}
		if got.Bytes > furthest {
			furthest = got.Bytes
			breaks = 0
		}
		if got.Bytes > 0 && breaks <= maxBreaks {
			since = time.Now()
			breaks++
		}
		if !temporary || ctx.Err() != nil || time.Since(since) >= retryTimeout {
			return got, err
		}
		m.Progress(reason.DataWaiting.New(f.NodeName, err))
		if !signal.Pause(ctx, retryDelay) {
			return got, err
		}
	}
	if err := os.Rename(partial, DataDir(m.Dir)); err != nil {
		return got, err
	}
	// Tell the other node to delete its copy. If this fails, the copy will be garbage collected later.
	_, _ = m.Fetch(ctx, f.Allocation, true)
	return got, nil
}

// stream makes a single attempt to download the data. If the attempt fails, the boolean result reports whether it is
// worth retrying.
func (m *Migration) stream(ctx context.Context, f model.PreviousAllocation, dir string) (got Unpacked, temporary bool,
	err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := watchdog.AfterFunc(idleTimeout, func() { cancel(fmt.Errorf("no data received for %s", idleTimeout)) })
	defer idle.Stop()
	in, err := m.Fetch(ctx, f.Allocation, false)
	if err != nil {
		switch api.CodeOf(err) {
		case api.CodeBusy, api.CodeUnavailable, api.CodeNoLeader, api.CodeNotLeader, api.CodeUnknown:
			temporary = true
		}
		return got, temporary, withCause(ctx, err)
	}
	stop := context.AfterFunc(ctx, func() { in.Close() }) // unblocks Read
	defer stop()
	defer in.Close()
	source := &idleReader{in: in, idle: idle}
	got, err = Unpack(source, dir, m.MountPath, Limits{Bytes: maxBytes, Entries: maxEntries}, func(done, all int64) {
		m.Progress(reason.DataFetching.New(f.NodeName, all, 100*done/max(all, 1)))
	})
	return got, source.failed.Load() || errors.Is(err, io.ErrUnexpectedEOF), withCause(ctx, err)
}

// withCause returns the context's cancellation cause, or err if there is none.
func withCause(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(cause, ctx.Err()) {
		return cause
	}
	return err
}

// idleReader runs the idle timer during each read, so that a slow disk doesn't count as the sender's silence.
type idleReader struct {
	in     io.Reader
	idle   *watchdog.Timer
	failed atomic.Bool // set if a read from the underlying stream has failed
}

func (r *idleReader) Read(p []byte) (int, error) {
	r.idle.Reset(idleTimeout)
	n, err := r.in.Read(p)
	r.idle.Stop()
	if err != nil && err != io.EOF {
		r.failed.Store(true)
	}
	return n, err
}
