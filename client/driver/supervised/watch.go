package supervised

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
)

// List returns the owner's instances; see driver.Driver.
func (d *Driver) List(ctx context.Context) ([]driver.Instance, error) {
	var list []driver.Instance
	err := d.eachRun(func(dir string, s *Run) error {
		x, err := d.exitOf(dir, s)
		if err != nil {
			return err
		}
		list = append(list, driver.Instance{
			Handle: driver.Handle{Key: s.Labels.Key, Data: s.data()}, Job: s.Labels.Job, Task: s.Labels.Task,
			Version: s.Labels.Version,
			Running: x == nil, Paused: x == nil && s.Program.stopped(), StartedAt: s.StartedAt, Exit: x,
		})
		return ctx.Err()
	})
	return list, err
}

// eachRun calls fn for each of the owner's runs.
func (d *Driver) eachRun(fn func(dir string, s *Run) error) error {
	ids, err := d.archive.Allocations()
	if err != nil {
		return err
	}
	for _, id := range ids {
		runs, err := d.runs(id)
		if err != nil {
			return err
		}
		for _, n := range runs {
			home, _ := d.archive.Dir(id)
			dir := runDir(home, n)
			s, err := readState(dir)
			if err != nil {
				// Don't let one corrupt file hide the other instances.
				d.log.Warn("ignoring run directory with corrupt state files", "dir", dir, "error", err)
				continue
			}
			if s == nil || s.Labels.Owner != d.owner {
				continue
			}
			if err := fn(dir, s); err != nil {
				return err
			}
		}
	}
	return nil
}

// runs returns an allocation's run numbers (Key.Restarts) in ascending order.
func (d *Driver) runs(id api.ID) ([]uint32, error) {
	home, ok := d.archive.Dir(id)
	if !ok {
		return nil, nil
	}
	entries, err := os.ReadDir(home)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("failed to list run directories: %w", err)
	}
	var all []uint32
	for _, e := range entries {
		number, ok := strings.CutPrefix(e.Name(), runPrefix)
		if n, err := strconv.ParseUint(number, 10, 32); ok && err == nil {
			all = append(all, uint32(n))
		}
	}
	slices.Sort(all)
	return all, nil
}

// watcher holds the state of one Watch call. It uses an epoll instance to monitor the pidfds of all supervisors. Other
// goroutines access the watcher only to queue newly started instances and to wake it by setting the read deadline.
type watcher struct {
	d     *Driver
	ended func(driver.Handle, driver.Exit)
	poll  *os.File
	seen  map[driver.Handle]bool // instances that are being watched
	alive map[int32]watched      // keyed by pidfd

	mu      sync.Mutex
	started []driver.Handle // instances started since the last call to watcher.step; guarded by mu
}

type watched struct {
	handle     driver.Handle
	dir        string
	supervisor *process
}

// Watch reports when the owner's instances exit; see driver.Driver.
func (d *Driver) Watch(ctx context.Context, ended func(driver.Handle, driver.Exit)) error {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return fmt.Errorf("failed to watch instances: %w", err)
	}
	// Non-blocking mode lets us wait for events without tying up an OS thread.
	if err := unix.SetNonblock(fd, true); err != nil {
		return errors.Join(fmt.Errorf("failed to watch instances: %w", err), unix.Close(fd))
	}
	w := &watcher{d: d, ended: ended, poll: os.NewFile(uintptr(fd), "epoll"), seen: map[driver.Handle]bool{},
		alive: map[int32]watched{}}
	defer w.close()
	d.mu.Lock()
	d.watchers[w] = true // register before listing the runs, so that no new instance is missed
	d.mu.Unlock()
	err = d.eachRun(func(dir string, s *Run) error {
		return w.add(driver.Handle{Key: s.Labels.Key, Data: s.data()}, dir, s)
	})
	for err == nil {
		err = w.step(ctx)
	}
	return err
}

func (w *watcher) close() {
	w.d.mu.Lock()
	delete(w.d.watchers, w)
	w.d.mu.Unlock()
	for _, one := range w.alive {
		one.supervisor.close()
	}
	w.poll.Close()
}

// notifyWatchers tells all watchers about a newly started instance.
func (d *Driver) notifyWatchers(h driver.Handle) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for w := range d.watchers {
		w.mu.Lock()
		w.started = append(w.started, h)
		w.mu.Unlock()
		_ = w.poll.SetReadDeadline(time.Unix(1, 0)) // wakes the watcher
	}
}

// step waits for instances to start or exit and handles those events.
func (w *watcher) step(ctx context.Context) error {
	// notifyWatchers wakes us by setting the read deadline. Clear the deadline before reading w.started, since doing so
	// afterward could lose a wakeup.
	if err := w.poll.SetReadDeadline(time.Time{}); err != nil {
		return fmt.Errorf("failed to watch instances: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { _ = w.poll.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	w.mu.Lock()
	started := w.started
	w.started = nil
	w.mu.Unlock()
	for _, h := range started {
		if err := w.take(h); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	conn, err := w.poll.SyscallConn()
	if err != nil {
		return fmt.Errorf("failed to watch instances: %w", err)
	}
	events := make([]unix.EpollEvent, 64)
	n := 0
	err = conn.Read(func(fd uintptr) bool {
		n, _ = unix.EpollWait(int(fd), events, 0)
		return n > 0
	})
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("failed to watch instances: %w", err)
	}
	for _, e := range events[:max(n, 0)] {
		if err := w.done(e.Fd); err != nil {
			return err
		}
	}
	return nil
}

// take starts watching a newly started instance.
func (w *watcher) take(h driver.Handle) error {
	home, ok := w.d.archive.Dir(h.Key.Allocation)
	if !ok {
		return nil
	}
	dir := runDir(home, h.Key.Restarts)
	s, err := readState(dir)
	if err != nil || s == nil || s.data() != h.Data {
		return nil // the instance has already been removed
	}
	return w.add(h, dir, s)
}

// add starts watching an instance. If the instance has already exited, the exit is reported immediately.
func (w *watcher) add(h driver.Handle, dir string, s *Run) error {
	if w.seen[h] {
		return nil
	}
	supervisor, err := w.d.supervisorOf(s)
	if err != nil {
		return err
	}
	if supervisor == nil {
		return w.report(h, dir, s)
	}
	fd, failed := fdOf(supervisor.fd)
	poll, err := fdOf(w.poll)
	err = errors.Join(failed, err)
	if err == nil {
		err = unix.EpollCtl(poll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
	}
	if err != nil {
		supervisor.close()
		return fmt.Errorf("failed to watch instance: %w", err)
	}
	w.seen[h] = true
	w.alive[int32(fd)] = watched{h, dir, supervisor}
	return nil
}

// done reports an instance whose supervisor has exited.
func (w *watcher) done(fd int32) error {
	one, ok := w.alive[fd]
	if !ok {
		return nil
	}
	// Remove the pidfd from the epoll set explicitly. Closing it is not enough, because a child forked at the same time
	// may still hold a copy. The stale event would then be attributed to the next instance that gets the same
	// descriptor number, and we would miss that instance's real exit.
	poll, err := fdOf(w.poll)
	if err == nil {
		err = unix.EpollCtl(poll, unix.EPOLL_CTL_DEL, int(fd), nil)
	}
	if err != nil {
		return fmt.Errorf("failed to stop watching instance: %w", err)
	}
	delete(w.alive, fd)
	delete(w.seen, one.handle)
	one.supervisor.reap()
	one.supervisor.close()
	s, err := readState(one.dir)
	if err != nil || s == nil {
		return nil // the instance has already been removed
	}
	return w.report(one.handle, one.dir, s)
}

func (w *watcher) report(h driver.Handle, dir string, s *Run) error {
	x, err := w.d.exitOf(dir, s)
	if err != nil {
		// Keep watching the other runs even if this one is unreadable. The agent will retry after its next restart.
		w.d.log.Warn("failed to read instance exit status", "dir", filepath.Base(dir), "error", err)
		x = &driver.Exit{Code: -1, Message: "failed to read the exit status: " + err.Error(), FinishedAt: time.Now()}
	}
	if x != nil {
		w.ended(h, *x)
	}
	return nil
}
