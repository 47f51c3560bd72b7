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
	// maxMissedHeartbeats is high enough that a process isn't killed just because it is busy. Killing it would drop its
	// connections.
	maxMissedHeartbeats = 5
)

var errHung = fmt.Errorf("no heartbeat for %s", maxMissedHeartbeats*heartbeatInterval)

// Read reads from the control connection. It counts missed heartbeats rather than elapsed time, so that a suspended
// machine doesn't look like a hung process.
func (h *handle) Read(p []byte) (int, error) {
	for range maxMissedHeartbeats {
		_ = h.conn.SetReadDeadline(time.Now().Add(heartbeatInterval)) // any error will surface in Read
		if n, err := h.conn.Read(p); !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
	}
	return 0, errHung
}

// next waits for the next status. It fails if the process has exited or is hung.
func (h *handle) next() (s *status, err error) {
	for s == nil && err == nil {
		err = h.statuses.Decode(&s)
	}
	if errors.Is(err, io.EOF) {
		err = errors.New("process exited")
	}
	return s, err
}
