package qemu

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// monitorSocket is the name of the QMP socket in the sandbox's home.
	monitorSocket = "qmp"
	// pressInterval is the time between presses of the power button. A guest misses them while it boots.
	pressInterval = 3 * time.Second
	// maxReplyBytes limits what a compromised QEMU can make the agent read.
	maxReplyBytes = 1 << 16
)

// Shutdown implements sandbox.Guest. It presses the power button until QEMU exits or ctx is done.
func (Program) Shutdown(ctx context.Context, home string) error {
	monitor, err := dialMonitor(home)
	if err != nil {
		return fmt.Errorf("failed to connect to QEMU: %w", err)
	}
	defer monitor.Close()
	defer context.AfterFunc(ctx, func() { monitor.Close() })()
	// If a write fails, so does the next read.
	_, _ = io.WriteString(monitor, `{"execute":"qmp_capabilities"}`)
	for {
		_ = monitor.SetDeadline(time.Now().Add(pressInterval))
		_, _ = io.WriteString(monitor, `{"execute":"system_powerdown"}`)
		if _, err := io.CopyN(io.Discard, monitor, maxReplyBytes); !errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
	}
}

// dialMonitor connects through a file descriptor. The path may be too long for a socket address, and the sandbox may
// have replaced the socket by a link to one of the node's.
func dialMonitor(home string) (net.Conn, error) {
	socket, err := os.OpenFile(filepath.Join(home, monitorSocket), unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	return net.Dial("unix", fmt.Sprint("/proc/self/fd/", socket.Fd()))
}
