package edge

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

const (
	heartbeatInterval = time.Second
	// hungAfter is how long a process may miss its heartbeats although it isn't busy. Killing it drops its connections.
	hungAfter = 5 * heartbeatInterval
)

var errHung = fmt.Errorf("no heartbeat for %s", hungAfter)

// next waits for the next status. It fails if the process has exited or is hung.
func (h *handle) next() (s *status, err error) {
	for s == nil && err == nil { // A heartbeat decodes as nil.
		err = h.statuses.Decode(&s)
	}
	switch {
	case errors.Is(err, io.EOF):
		err = errors.New("process exited")
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = errHung
	}
	return s, err
}
