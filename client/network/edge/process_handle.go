package edge

import (
	"encoding/json"
	"io"
	"net"
	"os"
	"time"

	"cube/internal/lib/hang"
)

// handle is the agent's reference to an edge process. The process is not necessarily a child of the agent.
type handle struct {
	conn     *net.UnixConn
	statuses *json.Decoder
	process  *os.Process // nil if the process is in another PID namespace
}

// attach starts watching the current process and returns its status. It kills the process if it is hung.
func attach(dir string) (*handle, *status, error) {
	conn, err := dialControl(dir)
	if err != nil {
		return nil, nil, err
	}
	peer := hang.Peer(conn, hungAfter)
	h := &handle{conn: conn, statuses: json.NewDecoder(peer)}
	if peer.PID > 0 {
		h.process, _ = os.FindProcess(peer.PID) // holds a pidfd, so a reused PID is never signaled
	}
	var first *status
	err = send(peer, request{Method: methodWatch})
	if err == nil {
		first, err = h.next()
	}
	if err != nil {
		h.kill()
		return nil, nil, err
	}
	return h, first, nil
}

// waitForExit waits until the process has closed its sockets, or the timeout expires.
func (h *handle) waitForExit(timeout time.Duration) {
	_ = h.conn.SetReadDeadline(time.Now().Add(timeout))
	_, _ = io.Copy(io.Discard, h.conn)
}

// kill terminates the process if it is still running, and closes the handle.
func (h *handle) kill() {
	if h.process != nil && h.process.Kill() == nil {
		h.waitForExit(stopTimeout)
	}
	h.conn.Close()
}
