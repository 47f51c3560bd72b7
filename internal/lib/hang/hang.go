// Package hang tells a local process that hangs from one that is slow.
package hang

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

const (
	// step is the unit in which silence is counted. A pause of the whole machine is one step, however long it lasts.
	step = time.Second
	// maxBusy is how much longer a busy process may be silent. An endless loop looks busy too.
	maxBusy = 2 * time.Minute
)

// Stream is a pipe or a socket.
type Stream interface {
	io.ReadWriter
	SetDeadline(time.Time) error
}

// Conn talks to a process. A read or write fails with os.ErrDeadlineExceeded once it has made no progress for Limit.
// Time in which the process works, or waits for a CPU or a disk, doesn't count. Calls must not overlap.
type Conn struct {
	Stream Stream
	PID    int // 0 if it is unknown, in which case all time counts
	Limit  time.Duration
}

func (c Conn) Read(p []byte) (int, error) { return c.await(c.Stream.Read, p) }

func (c Conn) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = c.await(c.Stream.Write, p[written:])
		written += n
	}
	return written, err
}

func (c Conn) await(transfer func([]byte) (int, error), p []byte) (int, error) {
	var idle, total time.Duration
	for idle < c.Limit && total < c.Limit+maxBusy {
		_ = c.Stream.SetDeadline(time.Now().Add(step)) // The transfer reports a closed stream.
		n, err := transfer(p)
		switch {
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return n, err
		case n > 0:
			return n, nil
		case !busy(c.PID):
			idle += step
		}
		total += step
	}
	return 0, os.ErrDeadlineExceeded
}

// busy reports whether a thread of the process is runnable, or waits for a disk.
func busy(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, path := range threads {
		stat, _ := os.ReadFile(path) // The thread may have ended.
		state := stat[bytes.LastIndexByte(stat, ')')+1:]
		if bytes.HasPrefix(state, []byte(" R")) || bytes.HasPrefix(state, []byte(" D")) {
			return true
		}
	}
	return false
}
