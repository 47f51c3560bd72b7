package cli

import (
	"context"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

// ForwardedSignals returns the signals that 'cube task exec' forwards to the remote command.
func ForwardedSignals() []os.Signal { return []os.Signal{syscall.SIGINT, syscall.SIGTERM} }

// ResizeEvents returns a channel that signals when to poll the window size. Windows has no resize signal.
func ResizeEvents(context.Context) <-chan time.Time { return time.Tick(250 * time.Millisecond) }

// ScreenOf returns the file to query for the window size. On Windows, the size is only available from the console
// output handle.
func ScreenOf(*os.File) *os.File { return os.Stdout }

// enableEscapes enables ANSI escape sequence processing on the console. It fails on legacy consoles.
func enableEscapes(console *os.File) error {
	handle := windows.Handle(console.Fd())
	var mode uint32
	if err := windows.GetConsoleMode(handle, &mode); err != nil {
		return err
	}
	return windows.SetConsoleMode(handle, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING)
}
