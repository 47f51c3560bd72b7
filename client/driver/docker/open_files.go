package docker

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"golang.org/x/sys/unix"

	"cube/client/driver"
)

// needsFileLimit reports whether Cube chooses the limit on open files. The engine's own default is anywhere between
// 1,024 and a billion, depending on its version.
func (o *options) needsFileLimit() bool {
	return !o.fileLimitRefused &&
		!slices.ContainsFunc(o.ulimits, func(l *container.Ulimit) bool { return l.Name == "nofile" })
}

// fileLimit returns driver.OpenFiles, or the hard limit of the engine at host if that is known to be lower. An engine
// that is rootless or in a container can't exceed its own.
func fileLimit(host string) *container.Ulimit {
	limits, _ := os.ReadFile(fmt.Sprintf("/proc/%d/limits", listenerPID(host)))
	_, row, _ := strings.Cut(string(limits), "Max open files")
	var soft, hard int64
	if _, err := fmt.Sscan(row, &soft, &hard); err != nil || hard > driver.OpenFiles {
		hard = driver.OpenFiles
	}
	return &container.Ulimit{Name: "nofile", Soft: hard, Hard: hard}
}

// listenerPID returns the process that has opened the engine's socket, or 0 if the agent can't see it.
func listenerPID(host string) (pid int32) {
	path, local := strings.CutPrefix(host, "unix://")
	if !local {
		return 0
	}
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: path})
	if err != nil {
		return 0
	}
	defer conn.Close()
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
				pid = peer.Pid
			}
		})
	}
	return pid
}
