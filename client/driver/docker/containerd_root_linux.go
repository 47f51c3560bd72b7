package docker

import (
	"context"
	"fmt"
	"net"
	"os"
	"regexp"

	"golang.org/x/sys/unix"
)

// containerdRoot returns the directory in which the containerd at a socket keeps its images and snapshots, or "". No
// API returns it, and containerd's configuration may be anywhere. But containerd maps a database from that directory
// into memory, so /proc shows the path.
func containerdRoot(ctx context.Context, socket string) string {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return ""
	}
	defer conn.Close()
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return ""
	}
	var maps []byte
	_ = raw.Control(func(fd uintptr) { // On any error, nothing matches.
		if peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			maps, _ = os.ReadFile(fmt.Sprintf("/proc/%d/maps", peer.Pid))
		}
	})
	database := regexp.MustCompile(`(?m) (/.*)/io\.containerd\.metadata\.v1\.bolt/meta\.db$`)
	if m := database.FindSubmatch(maps); m != nil {
		return string(m[1])
	}
	return ""
}
