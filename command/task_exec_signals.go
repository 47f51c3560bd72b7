package command

import (
	"context"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"

	"cube/api"
	"cube/command/cli"
)

// maxSignals is the number of interrupts after which `cube task exec` exits without waiting for the remote command.
const maxSignals = 3

// signalRelay forwards signals and window resizes to the remote command. If the node can't keep up, events are dropped,
// but the latest window size is always kept.
type signalRelay struct {
	signals chan syscall.Signal
	sizes   chan api.WindowSize
	started atomic.Bool // the command has been started
}

// relaySignals forwards signals to the remote command until stop is called. The returned context is canceled when the
// CLI itself should exit, for example because the command hasn't started yet or keeps ignoring interrupts.
func relaySignals(parent context.Context, terminal *os.File, tty bool) (ctx context.Context, p *signalRelay,
	stop func()) {
	ctx, cancel := context.WithCancel(parent)
	p = &signalRelay{signals: make(chan syscall.Signal, maxSignals), sizes: make(chan api.WindowSize, 1)}
	got := make(chan os.Signal, 16)
	signal.Notify(got, cli.ForwardedSignals()...)
	resized := cli.ResizeEvents(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		received := 0
		for {
			select {
			case <-resized:
				if tty {
					p.resize(sizeOf(terminal))
				}
			case n := <-got:
				switch n {
				case syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP:
					received++
					if received >= maxSignals || tty || !p.started.Load() {
						cancel()
					}
				}
				select {
				case p.signals <- n.(syscall.Signal):
				default:
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, p, func() { signal.Stop(got); cancel(); <-done }
}

func (p *signalRelay) resize(size api.WindowSize) {
	select {
	case <-p.sizes:
	default:
	}
	p.sizes <- size // The send can't block because we just drained the channel and there are no other senders.
}
