package edge

import (
	"context"
	"errors"
	"io"
	"os"
	ossignal "os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"cube/internal/lib/signal"
)

const (
	// checkInterval is how often the process checks its control socket. This bounds how long it keeps running after its
	// data directory is deleted.
	checkInterval = 250 * time.Millisecond
	// stopTimeout is the grace period for open connections when the process stops without being replaced.
	stopTimeout = 2 * time.Second
	// replacedTimeout is how long a replaced process keeps serving existing connections. Database pools and websockets
	// can stay open forever, but the old binary must eventually exit.
	replacedTimeout = 24 * time.Hour
)

// stopContext returns a context that is canceled by SIGTERM or SIGINT. If withAgent is set, it is also canceled when
// standard input is closed, which happens whenever the agent exits.
func stopContext(withAgent bool) (context.Context, context.CancelFunc) {
	ctx, stop := ossignal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	if withAgent {
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin)
			stop()
		}()
	}
	return ctx, stop
}

// socketOwner identifies which process the control socket points to.
type socketOwner int

const (
	thisProcess socketOwner = iota
	otherProcess
	noProcess
)

func (p *process) socketOwner() socketOwner {
	// The agent renames nextSocketFile to socketFile. Checking in this order finds the socket even during the rename.
	if info, err := os.Stat("../" + nextSocketFile); err == nil && os.SameFile(info, p.ownSocket) {
		return thisProcess
	}
	info, err := os.Stat("../" + socketFile)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return noProcess
	case err == nil && !os.SameFile(info, p.ownSocket):
		return otherProcess
	}
	return thisProcess // keep serving despite disk errors
}

// waitWhile blocks while the control socket has the given owner, or until ctx is done. It returns the latest owner.
func (p *process) waitWhile(ctx context.Context, owner socketOwner) socketOwner {
	for {
		changed := p.socketFileChanged.Wait()
		if now := p.socketOwner(); now != owner || !signal.Wait(ctx, changed, time.Now().Add(checkInterval)) {
			return now
		}
	}
}

// wantsSuccessor reports whether the process was told to stop while an agent is running. The agent would restart it
// anyway, and a handover loses no queries.
func (p *process) wantsSuccessor() bool {
	return p.stopped.Err() != nil && !p.fixed.Settings.Dev && p.watchers.Load() > 0
}

// runUntilExit waits until the process is replaced or stopped, and then lets its connections finish.
func (p *process) runUntilExit(stopped context.Context, stopAccepting func()) {
	owner := p.waitWhile(stopped, thisProcess)
	if owner == thisProcess && p.wantsSuccessor() {
		patience, cancel := context.WithTimeout(context.Background(), stopTimeout)
		owner = p.waitWhile(patience, thisProcess)
		cancel()
	}
	replaced := owner == otherProcess
	p.log.Info("no longer accepting connections", "pid", os.Getpid(), "replaced", replaced)
	stopAccepting()
	p.sockets.closeUnused()
	ctx, cancel := context.WithTimeout(context.Background(), replacedTimeout)
	defer cancel()
	go func() {
		if replaced {
			go p.followSuccessor(ctx)
			p.waitWhile(stopped, otherProcess)
		}
		signal.Pause(ctx, stopTimeout)
		cancel()
	}()
	var webErr error
	var draining sync.WaitGroup
	if p.web != nil {
		draining.Go(func() { webErr = p.web.Shutdown(ctx) })
	}
	p.serving.Wait()
	// A signal must not open the ports of running instances.
	guarding := stopped.Err() != nil && !p.fixed.Settings.Dev && len(p.network.Load().Members) > 0
	keepRules := replaced || guarding
	if p.names != nil && !keepRules {
		if err := p.names.uninstall(); err != nil {
			p.log.Error("failed to remove the nftables table", "error", err)
		}
	}
	streamErr := p.streams.Shutdown(ctx)
	draining.Wait()
	p.log.Info("exiting", "pid", os.Getpid(), "connections_finished", webErr == nil && streamErr == nil)
}

// Stop stops the edge process that uses dir, and waits until it has removed its nftables table and exited. It reports
// whether a process was running. If an agent is still using the directory, it will start a new process.
func Stop(dir string) (running bool, err error) {
	h, _, attachErr := attach(dir)
	err = changeSocketFile(dir, func() error { return os.Remove(filepath.Join(dir, socketFile)) })
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	_ = os.Remove(filepath.Join(dir, pidFile)) // may be missing
	if h == nil {
		return errors.Is(attachErr, errHung), err
	}
	h.waitForExit(callTimeout)
	h.kill()
	return true, err
}

// StopGuarded is like Stop, but leaves the rules in place if they protect instances that other machines could reach.
// It reports whether it did.
func StopGuarded(dir string) (running, guarded bool, err error) {
	var table savedTable
	if call(context.Background(), dir, request{Method: methodTable}, &table) == nil {
		n := table.network()
		if len(n.Members) > 0 && n.Address.IsValid() {
			guarded = terminate(dir)
		}
	}
	running, err = Stop(dir)
	return running || guarded, guarded, err
}

// terminate ends the process with a signal, and reports whether it could.
func terminate(dir string) bool {
	h, _, err := attach(dir)
	if err != nil {
		return false
	}
	defer h.kill()
	if h.process == nil || h.process.Signal(syscall.SIGTERM) != nil {
		return false
	}
	h.waitForExit(2 * stopTimeout) // It first waits for a successor.
	return true
}
