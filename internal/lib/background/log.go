package background

import (
	"fmt"
	"io"
	"sync"
)

// maxBacklog is the number of bytes that a Log keeps during a stall. That is about 5,000 lines.
const maxBacklog = 1 << 20

// Log is a logger's output that doesn't wait for a stalled file or pipe. When its backlog is full, it drops lines, and
// later says how many. It is safe for concurrent use.
type Log struct {
	task *Task

	mu      sync.Mutex
	backlog []byte
	dropped int
}

// NewLog returns a Log that writes to w.
func NewLog(w io.Writer) *Log {
	l := &Log{}
	l.task = NewTask(func() { _, _ = w.Write(l.take()) }) // There is nowhere to report an error.
	return l
}

// Write takes one line. It never fails.
func (l *Log) Write(line []byte) (int, error) {
	l.mu.Lock()
	if len(l.backlog) < maxBacklog {
		l.backlog = append(l.backlog, line...)
	} else {
		l.dropped++
	}
	l.mu.Unlock()
	l.task.Run()
	return len(line), nil
}

func (l *Log) take() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines := l.backlog
	if l.dropped > 0 {
		lines = fmt.Appendf(lines, "%d lines were dropped because the log could not be written\n", l.dropped)
	}
	l.backlog = nil
	l.dropped = 0
	return lines
}

// Flush waits up to a second for the backlog to be written.
func (l *Log) Flush() { l.task.Flush() }
