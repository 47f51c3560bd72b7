package edge

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/lib/signal"
)

const (
	// restartInterval is the minimum time between starts, so that a process that keeps crashing can't saturate a CPU
	// core.
	restartInterval = 250 * time.Millisecond
	// retryInterval is the delay after a failed start. The cause usually requires operator intervention.
	retryInterval = 5 * time.Second
)

// Supervisor starts, adopts, replaces and restarts a node's edge process. Call Open on the zero value, and then either
// Run or Close. All other methods are safe for concurrent use.
type Supervisor struct {
	// cfg.Ingress holds the ports that were actually opened. It, mode and yielded only change with both updating
	// and mu held.
	cfg        Config
	mode       api.EdgeMode
	yielded    []int           // see Yield
	configured IngressSettings // without the mode
	log        hclog.Logger
	build      string
	notes      []string
	listeners  socketFiles // HTTP and HTTPS listening sockets; guarded by updating
	held       socketFiles // see holdNameSockets
	current    *handle     // nil if no process is running; only used by Open, Run and Close

	removed    context.Context // canceled by NodeRemoved
	setRemoved context.CancelFunc

	// updating is held while an update is applied or a process starts, so that no process misses an update.
	updating     sync.Mutex
	changed      signal.Broadcast // notified when any field below changes
	resubscribed signal.Broadcast // see Subscription

	opening       sync.Mutex // held by openHostFirewall
	openingFailed bool       // guarded by opening
	openToForward atomic.Bool

	// sending is like updating, for the networkState. If both are needed, it is locked second.
	sending sync.Mutex
	sent    *networkState // guarded by sending

	mu            sync.Mutex // guards the fields below
	needed        bool
	running       bool
	lacksMembers  bool    // see loadTable
	switching     bool    // the process has yet to be replaced for a new mode
	status        *status // last reported status, kept after the process exits; nil before the first start
	table         savedTable
	startProblem  reason.Reason
	blockProblem  reason.Reason // see claimBlock
	driverProblem reason.Reason // see SetNamesProblem
	blockErr      error         // the cause of blockProblem
	cursor        uint32        // see nextAddress
	// settled says when each attached member has started or failed to. The time is zero until then.
	settled map[driver.Key]time.Time
}

// Open reattaches to the edge process if one is running and, on an edge node, opens the listening ports. The caller
// must hold the directory lock.
func (s *Supervisor) Open(cfg Config) (err error) {
	s.build, err = buildID(cfg.Executable)
	if err != nil {
		return fmt.Errorf("failed to find the binary for the edge process: %w", err)
	}
	s.cfg = cfg
	s.log = cfg.Logger
	s.listeners = socketFiles{}
	s.settled = map[driver.Key]time.Time{}
	s.loadMode()
	s.loadYielded()
	s.needed = s.cfg.Ingress.Enabled
	s.removed, s.setRemoved = context.WithCancel(context.Background())
	_ = os.Remove(filepath.Join(cfg.Dir, nextSocketFile)) // only exists if an agent died while starting a process
	if err := s.adopt(); err != nil {
		return err
	}
	if s.table.Network == nil {
		s.table.Network = networkBeforeJoining()
	}
	if s.cfg.Ingress.Enabled {
		if err := s.listenHTTP(); err != nil {
			s.Close()
			return err
		}
	} else {
		s.table.dropIngress()
	}
	return nil
}

func (s *Supervisor) adopt() error {
	h, first, err := attach(s.cfg.Dir)
	if err != nil {
		s.loadTable()
		return nil
	}
	if first.Settings.NodeID != s.cfg.NodeID {
		h.conn.Close()
		s.log.Info("stopping edge process started under the previous node ID")
		_, err := Stop(s.cfg.Dir)
		return errors.Join(err, os.RemoveAll(filepath.Join(s.cfg.Dir, tableFile)))
	}
	s.current = h
	s.status = first
	s.needed = true
	if err := call(context.Background(), s.cfg.Dir, request{Method: methodTable}, &s.table); err != nil {
		s.loadTable()
	}
	return nil
}

// Run starts the process when it is first needed and keeps it running until ctx is done. On return, the process is left
// running if this is an edge node or hasContainers returns true, unless Settings.Dev is set.
func (s *Supervisor) Run(ctx context.Context, hasContainers func() bool) {
	active, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.removed, cancel)()
	var background sync.WaitGroup
	if !s.cfg.Dev {
		background.Go(func() { s.saveTable(active) })
	}
	if os.Geteuid() == 0 {
		background.Go(func() { s.keepHostFirewallOpen(active) })
	}
	s.waitFor(active, func() bool { return s.needed && !s.lacksMembers })
	for active.Err() == nil {
		next := time.Now().Add(restartInterval)
		s.ensureProcess(active)
		if s.current != nil {
			s.watch(active)
		} else {
			next = time.Now().Add(retryInterval)
		}
		pause, cancel := context.WithDeadline(active, next)
		s.waitFor(pause, func() bool { return s.switching })
		cancel()
	}
	background.Wait()
	s.Close()
	if !s.outlivesAgent(hasContainers) {
		if err := s.remove(); err != nil {
			s.log.Error("failed to stop the edge process", "error", err)
		}
	}
	<-ctx.Done()
}

// outlivesAgent reports whether the process keeps running after Run returns.
func (s *Supervisor) outlivesAgent(hasContainers func() bool) bool {
	if s.removed.Err() != nil || s.cfg.Dev {
		return false
	}
	return s.Public() || hasContainers()
}

// NodeRemoved stops the process permanently, because the node no longer belongs to the cluster. It does not block.
func (s *Supervisor) NodeRemoved() { s.change(s.setRemoved) }

// Close releases the agent's sockets without affecting the process. It can be called more than once.
func (s *Supervisor) Close() {
	s.updating.Lock()
	defer s.updating.Unlock()
	s.listeners.close()
	s.held.close()
	if s.current != nil {
		s.current.conn.Close()
	}
}

// remove stops the process and deletes its table. The log is kept.
func (s *Supervisor) remove() error {
	_, err := Stop(s.cfg.Dir)
	return errors.Join(err, s.releaseBlock(), os.RemoveAll(filepath.Join(s.cfg.Dir, tableFile)))
}

func (s *Supervisor) start(ctx context.Context, in startup, listeners socketFiles) error {
	if err := s.spawn(ctx, in, listeners); err != nil {
		return err
	}
	if s.current != nil {
		s.current.conn.Close()
	}
	h, first, err := attach(s.cfg.Dir)
	s.current = h
	if err != nil {
		return err
	}
	s.log.Info("started the edge process", "log", s.LogPath())
	if first.NamesError != "" {
		s.log.Warn(wording.Reason(reason.NoServiceNames.New(first.namesProblem())))
	}
	s.change(func() { s.status = first })
	return nil
}

// watch monitors the current process until it exits, the mode changes or ctx is done.
func (s *Supervisor) watch(ctx context.Context) {
	h := s.current
	ctx, leave := context.WithCancel(ctx)
	defer leave()
	defer context.AfterFunc(ctx, func() { h.conn.Close() })()
	var stopping sync.WaitGroup
	defer stopping.Wait()
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	stopping.Go(func() {
		s.waitFor(watching, s.outdated)
		if watching.Err() == nil {
			s.stopOutdated()
		}
	})
	stopping.Go(func() {
		s.waitFor(watching, func() bool { return s.switching })
		if watching.Err() == nil {
			leave()
		}
	})
	latest, err := h.next()
	for err == nil {
		s.change(func() { s.setStatus(latest) })
		s.resubscribed.Notify()
		if latest.Stopping {
			return
		}
		latest, err = h.next()
	}
	s.change(func() { s.running = false })
	if ctx.Err() == nil {
		s.log.Warn("restarting the edge process", "reason", err, "log", s.LogPath())
		h.kill()
		s.current = nil
	}
}

// setStatus records the current process's status, unless a newer one has already been recorded. s.mu must be held.
func (s *Supervisor) setStatus(latest *status) {
	if latest.Sequence > s.status.Sequence {
		s.status = latest
	}
}

// change calls f with s.mu held, and wakes all callers of waitFor.
func (s *Supervisor) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	s.changed.Notify()
}

// waitFor blocks until the callback returns true or ctx is done. The callback runs with s.mu held.
func (s *Supervisor) waitFor(ctx context.Context, done func() bool) {
	for {
		s.mu.Lock()
		ok, changed := done(), s.changed.Wait()
		s.mu.Unlock()
		if ok || !signal.Wait(ctx, changed, time.Time{}) {
			return
		}
	}
}
