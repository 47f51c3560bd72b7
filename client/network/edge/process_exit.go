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
		current := p.socketOwner()
		if current != owner {
			return current
		}
		nextCheck := time.Now().Add(checkInterval)
		if !signal.Wait(ctx, changed, nextCheck) {
			return current
		}
	}
}

// wantsSuccessor reports whether the process was told to stop while an agent is running. The agent would restart it
// anyway, and a handover loses no queries.
func (p *process) wantsSuccessor() bool {
	signaled := p.stopped.Err() != nil
	if !signaled || p.fixed.Settings.Dev {
		return false
	}
	agentRunning := p.watchers.Load() > 0
	return agentRunning
}

// runUntilExit waits until the process is replaced or stopped, and then lets its connections finish.
func (p *process) runUntilExit(stopCtx context.Context, stopAccepting func()) {
	owner := p.waitWhile(stopCtx, thisProcess)
	if owner == thisProcess && p.wantsSuccessor() {
		handoverCtx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		owner = p.waitWhile(handoverCtx, thisProcess)
		cancel()
	}
	replaced := owner == otherProcess
	p.log.Info("no longer accepting connections", "pid", os.Getpid(), "replaced", replaced)
	stopAccepting()
	p.sockets.closeUnused()
	ctx, cancel := context.WithTimeout(context.Background(), replacedTimeout)
	defer cancel()
	// A replaced process drains for as long as its successor has the socket. After a signal, or once the socket is
	// gone, the remaining connections get only stopTimeout.
	go func() {
		if replaced {
			go p.followSuccessor(ctx)
			p.waitWhile(stopCtx, otherProcess)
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
	// After a signal, keep the nftables rules. Without them, other machines could reach the instances' ports.
	signaled := stopCtx.Err() != nil
	protectsInstances := !p.fixed.Settings.Dev && len(p.network.Load().Members) > 0
	keepRules := replaced || (signaled && protectsInstances)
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
	hung := errors.Is(attachErr, errHung) // A hung process counts as running. attach has killed it.
	err = changeSocketFile(dir, func() error { return os.Remove(filepath.Join(dir, socketFile)) })
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	_ = os.Remove(filepath.Join(dir, pidFile)) // may be missing
	if h == nil {
		return hung, err
	}
	h.waitForExit(callTimeout)
	h.kill()
	return true, err
}

// StopGuarded is like Stop, but leaves the rules in place if they protect instances that other machines could reach.
// keptRules reports whether the rules were left in place.
func StopGuarded(dir string) (running, keptRules bool, err error) {
	var table savedTable
	err = call(context.Background(), dir, request{Method: methodTable}, &table)
	if err == nil {
		n := table.network()
		if len(n.Members) > 0 && n.Address.IsValid() {
			keptRules = terminate(dir)
		}
	}
	running, err = Stop(dir)
	return running || keptRules, keptRules, err
}

// terminate ends the process with a signal, and reports whether it could.
func terminate(dir string) bool {
	h, _, err := attach(dir)
	if err != nil {
		return false
	}
	defer h.kill()
	if h.process == nil {
		return false
	}
	if err := h.process.Signal(syscall.SIGTERM); err != nil {
		return false
	}
	h.waitForExit(2 * stopTimeout) // The process first waits for a successor.
	return true
}
