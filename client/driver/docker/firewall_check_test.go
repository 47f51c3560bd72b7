//go:build integration

package docker

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"cube/internal/test/netnstest"
)

func TestContainerWithoutFreePortsIsNotMistakenForFirewall(t *testing.T) {
	container := exec.CommandContext(t.Context(), "sleep", "600")
	container.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := container.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { container.Wait() })
	path := fmt.Sprintf("/proc/%d/ns/net", container.Process.Pid)
	netnstest.Sh(t, "nsenter --net=%s sh -ec '%s'", path,
		"ip link set lo up; echo 40000 40000 > /proc/sys/net/ipv4/ip_local_port_range")
	namespace, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer namespace.Close()
	server := netip.MustParseAddr("127.0.0.1")
	if reached, err := probeFrom(t.Context(), namespace, server); reached || err != nil {
		t.Errorf("a rejected query: got %v, %v", reached, err)
	}
	netnstest.Sh(t, "nsenter --net=%s sh -c 'echo 40000 > /proc/sys/net/ipv4/ip_local_reserved_ports'", path)
	if _, err := probeFrom(t.Context(), namespace, server); err == nil {
		t.Error("the probe came to a conclusion without sending a query")
	}
}
