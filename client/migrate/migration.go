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
	"cube/internal/lib/signal"
)

// Previous is an earlier allocation in the same slot. Either Dir or Remote is set.
type Previous struct {
	Dir    string                 // the allocation's directory, if it ran on this node
	Remote api.PreviousAllocation // the allocation, if it ran on another node
}

// Migration moves sticky data from a slot's previous allocations to a new one.
type Migration struct {
	Dir       string     // the allocation's directory; it must exist
	Previous  []Previous // newest first
	MountPath string     // mount point inside the container; empty if the task uses the host path
	// Required makes the migration fail if the data cannot be fetched. Otherwise, the instance starts without the data.
	Required bool
	// Fetch opens the stream from another node; see rpc.DataMigrator.Fetch.
	Fetch func(ctx context.Context, previous api.ID, taken bool) (io.ReadCloser, error)
	// Progress receives frequent progress updates. It must not block.
	Progress func(api.Reason)
}

// fetch copies a previous allocation's data directory from another node. It retries on temporary errors but gives up if
// no new data arrives within retryTimeout.
func (m *Migration) fetch(ctx context.Context, f api.PreviousAllocation) (got Unpacked, err error) {
	partial := DataDir(m.Dir) + ".part"
	defer os.RemoveAll(partial)
	since := time.Now()
	for {
		if err := os.RemoveAll(partial); err != nil { // a crash may have left a partial directory
			return got, err
		}
		var temporary bool
		got, temporary, err = m.stream(ctx, f, partial)
		if err == nil {
			break
		}
		if got.Bytes > 0 {
			since = time.Now()
		}
		if !temporary || ctx.Err() != nil || time.Since(since) >= retryTimeout {
			return got, err
		}
		m.Progress(api.NewReason(api.ReasonDataWaiting, f.NodeName, err))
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
func (m *Migration) stream(ctx context.Context, f api.PreviousAllocation, dir string) (got Unpacked, temporary bool,
	err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(idleTimeout, func() { cancel(fmt.Errorf("no data received for %s", idleTimeout)) })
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
		m.Progress(api.NewReason(api.ReasonDataFetching, f.NodeName, all, 100*done/max(all, 1)))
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

// idleReader resets the idle timer whenever data arrives.
type idleReader struct {
	in     io.Reader
	idle   *time.Timer
	failed atomic.Bool // set if a read from the underlying stream has failed
}

func (r *idleReader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	if n > 0 {
		r.idle.Reset(idleTimeout)
	}
	if err != nil && err != io.EOF {
		r.failed.Store(true)
	}
	return n, err
}
