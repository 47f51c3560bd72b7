package supervised

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/transcript"
	"cube/internal/lib/background"
)

const (
	logFileBytes = 10 << 20 // maximum size of each log file
	// logFiles is the number of log files to keep. Together with logFileBytes, it limits disk usage.
	logFiles = 5
)

// Logs streams an allocation's output; see driver.Driver. If r.Follow is set, it follows the newest run until that run
// exits. Runs started afterward are not included.
func (d *Driver) Logs(ctx context.Context, allocation api.ID, r api.LogRequest) (io.ReadCloser, error) {
	home, ok := d.archive.Dir(allocation)
	if !ok {
		return nil, api.Errorf(api.CodeNotFound, "no logs for allocation %s on this node", d.text.Format(allocation))
	}
	runs, err := d.runs(allocation)
	if err != nil {
		return nil, err
	}
	return background.Pipe(ctx, func(ctx context.Context, w *io.PipeWriter) error {
		return d.writeLogs(ctx, w, allocation, home, runs, r)
	}), nil
}

// WatchLog implements driver.LogWatcher.
func (d *Driver) WatchLog(h driver.Handle) driver.LogWatch {
	return func(context.Context) (time.Time, error) {
		home, ok := d.archive.Dir(h.Key.Allocation)
		if !ok {
			return time.Time{}, nil
		}
		return transcript.RotatedAt(runDir(home, h.Key.Restarts), logFiles/2)
	}
}

func (d *Driver) writeLogs(
	ctx context.Context, w io.Writer, allocation api.ID, home string, runs []uint32, r api.LogRequest,
) error {
	if r.Part != "" {
		return api.Errorf(api.CodeNotFound,
			"allocation %s has no sidecar or hook %.80s: %s does not support sidecars or hooks",
			d.text.Format(allocation), r.Part, d.Name())
	}
	resp := transcript.NewResponse(w, r)
	defer resp.UseBudget(ctx)()
	var existing []driver.Key
	for _, n := range runs {
		if k := (driver.Key{Allocation: allocation, Restarts: n}); r.Runs.Contains(k.Run()) {
			existing = append(existing, k)
		}
	}
	if err := d.archive.WriteKept(allocation, "", resp, existing...); err != nil {
		return err
	}
	for i, k := range existing {
		if err := d.writeRun(ctx, resp, home, k, r.Follow && i == len(existing)-1); err != nil {
			return err
		}
		if err := resp.EndRun(); err != nil {
			return err
		}
	}
	return resp.EndHistory()
}

// writeRun adds a single run's output to the response.
func (d *Driver) writeRun(
	ctx context.Context, resp *transcript.Response, home string, k driver.Key, follow bool,
) error {
	dir := runDir(home, k.Restarts)
	output := transcript.OpenOutput(dir)
	defer output.Close()
	var last time.Time
	add := func(r transcript.Record) error {
		if r.At.After(last) {
			last = r.At
		}
		return resp.Add(r)
	}
	if err := output.Each(add); err != nil {
		return err
	}
	if follow && !output.Incomplete() {
		if err := resp.EndHistory(); err != nil {
			return err
		}
		if err := d.follow(ctx, dir, output, add); err != nil {
			return err
		}
	}
	if !output.Incomplete() {
		return nil
	}
	// The run was removed before the reader caught up. The tail of its output is now in the archive.
	if !last.IsZero() {
		if err := resp.Add(transcript.Record{Stream: transcript.Gap}); err != nil {
			return err
		}
	}
	return d.archive.ReadRun(k, func(r transcript.Record) error {
		if r.Stream != transcript.Gap && !r.At.After(last) {
			return nil
		}
		return resp.Add(r)
	})
}

// follow streams new output until the run exits.
func (d *Driver) follow(
	ctx context.Context, dir string, output *transcript.Output, each func(transcript.Record) error,
) error {
	changes, err := watchDir(dir)
	if errors.Is(err, unix.ENOENT) {
		return output.Each(each) // the run was removed, but the open file can still be read
	}
	if err != nil {
		return err
	}
	defer changes.Close()
	for {
		// Check whether the run has exited before reading, so that its final output isn't missed.
		ended := true
		if s, err := readState(dir); err == nil && s != nil {
			x, err := d.exitOf(dir, s)
			if err != nil {
				return err
			}
			ended = x != nil
		}
		if err := output.Each(each); err != nil || ended {
			return err
		}
		if err := awaitReadable(ctx, changes, func(fd int) bool { return drainEvents(fd) }); err != nil {
			return err
		}
	}
}

// watchDir returns an inotify instance that becomes readable when a file in the directory changes.
func watchDir(dir string) (*os.File, error) {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("failed to watch for output: %w", err)
	}
	const mask = unix.IN_MODIFY | unix.IN_CREATE | unix.IN_MOVED_TO | unix.IN_DELETE_SELF | unix.IN_ONLYDIR
	if _, err := unix.InotifyAddWatch(fd, dir, mask); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to watch %s for output: %w", dir, err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "inotify"), nil
}

// drainEvents reads all pending events and reports whether there were any.
func drainEvents(fd int) bool {
	found := false
	buffer := make([]byte, 4096)
	for {
		if n, err := unix.Read(fd, buffer); n <= 0 || err != nil {
			return found
		}
		found = true
	}
}
