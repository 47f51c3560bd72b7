package supervised

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
)

const (
	// drainQuiet is how long to wait for more output after a command has exited. If the command started background
	// processes, they can keep its pipes open forever.
	drainQuiet = 500 * time.Millisecond
	// drainBytes limits how much output is read after a command exits. The limit exceeds the pipe's capacity, so none
	// of the command's own output is lost.
	drainBytes = 1 << 20
)

// streams holds the agent's side of the pipes or terminal connected to a command.
type streams struct {
	r      *driver.ExecRequest
	stdin  *os.File
	stdout *os.File // same file as stdin in TTY mode
	stderr *os.File

	all   sync.WaitGroup
	input sync.WaitGroup
	ended atomic.Bool
}

// childEnds holds the child process's side of the pipes or terminal.
type childEnds struct{ stdin, stdout, stderr *os.File }

func (c *childEnds) close() { closeAll(c.stdin, c.stdout, c.stderr) }

func closeAll(files ...*os.File) {
	for _, f := range files {
		if f != nil {
			f.Close() // in TTY mode, the same file is closed more than once, which is harmless
		}
	}
}

func openStreams(r *driver.ExecRequest) (*streams, *childEnds, error) {
	s, c := &streams{r: r}, &childEnds{}
	var err error
	if r.TTY {
		s.stdin, c.stdin, err = openTerminal(r.Size)
		if err == nil {
			s.stdout = s.stdin
			c.stdout = c.stdin
			c.stderr = c.stdin
		}
	} else {
		s.stdout, c.stdout, err = os.Pipe()
		if err == nil {
			s.stderr, c.stderr, err = os.Pipe()
		}
		if err == nil && r.Stdin != nil {
			c.stdin, s.stdin, err = os.Pipe()
		}
	}
	if err != nil {
		s.close()
		c.close()
		return nil, nil, fmt.Errorf("failed to set up stdio for command: %w", err)
	}
	return s, c, nil
}

// openTerminal creates a pseudo-terminal and returns both ends.
func openTerminal(size api.WindowSize) (master, tty *os.File, err error) {
	master, err = os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		return nil, nil, err
	}
	number := 0
	err = control(master, func(fd int) error {
		if err := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err != nil {
			return err
		}
		n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
		number = n
		return err
	})
	if err == nil {
		tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	}
	if err == nil && size != (api.WindowSize{}) {
		err = setSize(master, size)
	}
	if err != nil {
		closeAll(master, tty)
		return nil, nil, fmt.Errorf("failed to open terminal: %w", err)
	}
	return master, tty, nil
}

// control calls fn with the file's descriptor. The file remains registered with the runtime's poller.
func control(f *os.File, fn func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var fnErr error
	if err := conn.Control(func(fd uintptr) { fnErr = fn(int(fd)) }); err != nil {
		return err
	}
	return fnErr
}

func setSize(f *os.File, size api.WindowSize) error {
	return control(f, func(fd int) error {
		return unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: size.Rows, Col: size.Columns})
	})
}

func (s *streams) resize(size api.WindowSize) {
	if s.r.TTY {
		_ = setSize(s.stdin, size) // this only fails if the terminal no longer exists
	}
}

func (s *streams) close() { closeAll(s.stdin, s.stdout, s.stderr) }

// begin starts copying input and output. Errors writing to the caller's Stdout or Stderr are passed to the callback.
func (s *streams) begin(failed context.CancelCauseFunc) {
	pass := func(from *os.File, to io.Writer) {
		if from == nil {
			return
		}
		if to == nil {
			to = io.Discard
		}
		s.all.Go(func() {
			if err := s.copyOutput(from, to); err != nil {
				failed(fmt.Errorf("failed to copy command output: %w", err))
			}
		})
	}
	pass(s.stdout, s.r.Stdout)
	pass(s.stderr, s.r.Stderr)
	if s.r.Stdin == nil {
		return
	}
	s.input.Go(func() {
		_, _ = io.Copy(s.stdin, s.r.Stdin) // Ignore errors, since the command is not required to read all of its input.
		if s.r.TTY {
			_, _ = s.stdin.Write([]byte{driver.EndOfInput})
			return
		}
		s.stdin.Close()
	})
}

// copyOutput copies output until EOF. Once the command has exited, copying also stops if no output arrives within the
// drainQuiet timeout or if the drainBytes limit is reached.
func (s *streams) copyOutput(from *os.File, to io.Writer) error {
	left := drainBytes
	buffer := make([]byte, 32<<10)
	for left > 0 {
		if s.ended.Load() {
			_ = from.SetReadDeadline(time.Now().Add(drainQuiet))
		}
		n, err := from.Read(buffer)
		if n > 0 {
			if _, err := to.Write(buffer[:n]); err != nil {
				return err
			}
		}
		if s.ended.Load() {
			left -= n
		}
		if err == nil {
			continue
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || s.ended.Load() {
			return nil // a terminal returns EIO instead of EOF
		}
	}
	return nil
}

// finish closes the input and sets a deadline for draining the remaining output.
func (s *streams) finish() {
	s.ended.Store(true)
	for _, f := range []*os.File{s.stdout, s.stderr} {
		if f != nil {
			// The deadline also applies to any read that is already blocked.
			_ = f.SetReadDeadline(time.Now().Add(drainQuiet))
		}
	}
	if s.r.Stdin != nil {
		s.r.Stdin.Close()
		_ = s.stdin.SetWriteDeadline(time.Unix(1, 0))
		s.input.Wait()
	}
}
