//go:build unix

package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// ForwardedSignals returns the signals that 'cube task exec' forwards to the remote command.
func ForwardedSignals() []os.Signal {
	return []os.Signal{
		syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2,
	}
}

// ResizeEvents returns a channel that receives a value when the terminal is resized, until ctx is done.
func ResizeEvents(ctx context.Context) <-chan os.Signal {
	events := make(chan os.Signal, 1)
	signal.Notify(events, syscall.SIGWINCH)
	context.AfterFunc(ctx, func() { signal.Stop(events) })
	return events
}

// ScreenOf returns the file to query for the window size, given the terminal's input file.
func ScreenOf(input *os.File) *os.File { return input }

// enableEscapes prepares a terminal for ANSI escape sequences. Unix terminals need no setup.
func enableEscapes(*os.File) error { return nil }
