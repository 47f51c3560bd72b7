package cli

import (
	"context"
	"io"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/term"

	"cube/api"
	"cube/api/rest"
	"cube/internal/protocol/seal"
)

// Meta holds the external dependencies of all commands, so that tests can replace them.
type Meta struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Context is the parent of every command's context.
	Context context.Context
	Getenv  func(name string) string
	Environ func() []string
	Now     func() time.Time
	// Size returns the size of the terminal that Stdout is connected to. ok is false if Stdout is not a terminal.
	Size func() (columns, rows int, ok bool)
	// Interrupt returns a context that is canceled by Ctrl-C.
	Interrupt func(context.Context) (context.Context, context.CancelFunc)
	// Connect returns a client for the agent at the given address. The connection is established lazily.
	Connect func(address string) (api.Cluster, error)
	// Recover makes the stopped server in dataDir the sole voter in its cluster. It returns a human-readable summary.
	Recover func(dataDir string) (string, error)
	// TakeOver lets the copy of a machine in dataDir replace its original. It returns a human-readable summary.
	TakeOver func(ctx context.Context, dataDir string, consent api.Consent) (string, error)
	// ReadBackup reads a volume's backup without a cluster. It is nil except on Linux.
	ReadBackup func(ctx context.Context, in api.GivenStores, key *seal.Key, volume string,
		of rest.BackupDownload, w io.Writer) (*api.VolumeBackup, error)
	// These factories create the commands that only run on Linux. A command is not registered if its factory is nil.
	Agent, Supervise, Edge, Uninstall, InstallHelper func(*Meta) Runner
	// Version is the version of this binary.
	Version string

	pipelineToken atomic.Pointer[api.IssuedToken] // nil unless the command has exchanged an ID token
	usedLogin     atomic.Pointer[loginConnection] // nil unless the command has connected with a saved login
}

// NewMeta returns a Meta that uses the real environment, clock and terminal.
func NewMeta(stdin io.Reader, stdout, stderr io.Writer) *Meta {
	return &Meta{
		Stdin: stdin, Stdout: stdout, Stderr: stderr,
		Context: context.Background(),
		Getenv:  os.Getenv,
		Environ: os.Environ,
		Now:     time.Now,
		Size:    func() (int, int, bool) { return terminalSize(stdout) },
		Interrupt: func(ctx context.Context) (context.Context, context.CancelFunc) {
			return signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		},
	}
}

func terminalSize(w io.Writer) (columns, rows int, ok bool) {
	f, isFile := w.(*os.File)
	if !isFile || !term.IsTerminal(int(f.Fd())) {
		return 0, 0, false
	}
	if err := enableEscapes(f); err != nil {
		return 0, 0, false
	}
	columns, rows, err := term.GetSize(int(f.Fd()))
	if err != nil || columns <= 0 || rows <= 0 {
		return 80, 24, true
	}
	return columns, rows, true
}

// IsTerminal reports whether standard output is a terminal.
func (m *Meta) IsTerminal() bool {
	_, _, ok := m.Size()
	return ok
}

// TerminalOf returns the stream's underlying file and reports whether it is a terminal.
func TerminalOf(stream any) (*os.File, bool) {
	f, ok := stream.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd()))
}
