package edge

import (
	"encoding/json"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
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
	h := &handle{conn: conn, process: peerProcess(conn)}
	h.statuses = json.NewDecoder(h)
	var first *status
	if err = send(conn, request{Method: methodWatch}); err == nil {
		first, err = h.next()
	}
	if err != nil {
		h.kill()
		return nil, nil, err
	}
	return h, first, nil
}

func peerProcess(conn *net.UnixConn) (p *os.Process) {
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
			if err == nil && peer.Pid > 0 {
				p, _ = os.FindProcess(int(peer.Pid)) // holds a pidfd, so a reused PID is never signaled
			}
		})
	}
	return p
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
