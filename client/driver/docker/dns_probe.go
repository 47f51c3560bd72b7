package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"cube/api"
)

// The total probe time must stay under five seconds, after which a new container's resolver gives up on its first
// query.
const (
	probeAttempts = 3
	probeTimeout  = 700 * time.Millisecond
)

// reaches reports whether the DNS server answers queries from the container's network namespace. It returns an error
// if it can't tell, for example because the server doesn't answer the host either.
func (d *Driver) reaches(ctx context.Context, id string, server netip.Addr) (bool, error) {
	namespace, err := d.openNetworkNamespace(ctx, id)
	if err != nil {
		return false, err
	}
	defer namespace.Close()
	for range probeAttempts {
		if reached, err := probeFrom(ctx, namespace, server); reached || err != nil {
			return reached, err
		}
		if err := queryZone(ctx, server); err != nil {
			return false, err
		}
	}
	if i, err := d.inspect(ctx, id); err != nil || !i.State.Running {
		return false, cmp.Or(err, errors.New("the container has exited"))
	}
	return false, nil
}

// probeFrom sends one query from a network namespace. Failure to open the socket is returned as an error rather than
// blamed on the firewall. Otherwise, a container could disable service names for the whole node by exhausting its own
// ports.
func probeFrom(ctx context.Context, namespace *os.File, server netip.Addr) (reached bool, err error) {
	var failure error
	if err := inNamespace(namespace, func() { failure = queryZone(ctx, server) }); err != nil {
		return false, err
	}
	if op, ok := errors.AsType[*net.OpError](failure); ok && op.Op == "dial" {
		return false, failure
	}
	return failure == nil, nil
}

func (d *Driver) openNetworkNamespace(ctx context.Context, id string) (*os.File, error) {
	i, err := d.inspect(ctx, id)
	if err != nil {
		return nil, err
	}
	// The PID is meaningless if the agent runs in a container.
	process := fmt.Sprint("/proc/", i.State.Pid)
	if cgroups, _ := os.ReadFile(process + "/cgroup"); strings.Contains(string(cgroups), id) {
		return os.Open(process + "/ns/net")
	}
	return os.Open(i.NetworkSettings.SandboxKey)
}

// inNamespace calls f on a thread that runs in the given network namespace.
func inNamespace(namespace *os.File, f func()) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // If the thread can't return to its own namespace, it ends with this goroutine.
		own, err := os.Open("/proc/thread-self/ns/net")
		defer own.Close()
		if err == nil {
			err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
		}
		if err == nil {
			f()
		}
		if err != nil || unix.Setns(int(own.Fd()), unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread()
		}
		result <- err
	}()
	return <-result
}

// queryZone sends a query that the DNS server can answer without forwarding. It opens the socket on the calling thread.
func queryZone(ctx context.Context, server netip.Addr) error {
	client := dns.Client{Timeout: probeTimeout}
	question := new(dns.Msg).SetQuestion(api.Zone+".", dns.TypeSOA)
	_, _, err := client.ExchangeContext(ctx, question, netip.AddrPortFrom(server, 53).String())
	return err
}
