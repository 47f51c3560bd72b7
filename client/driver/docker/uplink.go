package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"cube/client/driver"
	"cube/client/driver/netns"
)

// uplinks tracks the containers' MTU and IPv6. The driver sets both itself, because Docker can't change a network that
// is in use. Docker's IPv6 has two more drawbacks. It turns on forwarding at every boot, so the machine ignores router
// advertisements. And it sends public ports to an IPv6 address, on which many programs don't listen.
type uplinks struct {
	engineMTU atomic.Int64 // from the engine's settings; 0 until it is known
	applied   sync.Map     // the netns.Uplink that each container is known to have, by ID
}

// current returns what containers should have.
func (u *uplinks) current() netns.Uplink {
	return netns.ReadUplink(cmp.Or(int(u.engineMTU.Load()), netns.EthernetMTU))
}

func mtuOf(n network.Inspect) int {
	mtu, _ := strconv.Atoi(n.Options[optionMTU])
	return cmp.Or(mtu, netns.EthernetMTU)
}

// inspectDefaultNetwork returns the only network to which the engine's own settings apply, and notes its MTU.
func (d *Driver) inspectDefaultNetwork(ctx context.Context) (network.Inspect, error) {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	found, err := d.engine().NetworkInspect(ctx, network.NetworkBridge, network.InspectOptions{})
	if err != nil && !isNotFound(err) {
		return found, err
	}
	d.network.uplinks.engineMTU.Store(int64(mtuOf(found)))
	return found, nil
}

// followUplink brings the bridge and the running containers up to date.
func (d *Driver) followUplink(ctx context.Context, b *driver.Bridge, running []container.Summary) error {
	if _, err := d.inspectDefaultNetwork(ctx); err != nil {
		return err
	}
	u, applied := d.network.uplinks.current(), &d.network.uplinks.applied
	err := netns.FollowBridge(b, u)
	for _, c := range running {
		if has, _ := applied.Load(c.ID); has != u {
			err = errors.Join(err, d.applyUplink(ctx, b, c.ID, u))
		}
	}
	return err
}

// keepOnly forgets the containers that have ended.
func (u *uplinks) keepOnly(running []container.Summary) {
	for id := range u.applied.Range {
		if !slices.ContainsFunc(running, func(c container.Summary) bool { return c.ID == id }) {
			u.applied.Delete(id)
		}
	}
}

func (d *Driver) applyUplink(ctx context.Context, b *driver.Bridge, id string, u netns.Uplink) error {
	i, err := d.inspect(ctx, id)
	if err != nil {
		return err
	}
	var a driver.Attachment
	if err := json.Unmarshal([]byte(i.Config.Labels[labelMember]), &a.Member); err != nil {
		return err
	}
	e := i.NetworkSettings.Networks[b.Name]
	lacksIPv6 := e != nil && e.GlobalIPv6Address == ""
	if lacksIPv6 && !refusesIPv6(i.HostConfig.Sysctls) {
		a.Address6 = b.Address6(a.Address)
	}
	namespace, err := d.openNetworkNamespace(ctx, id)
	if err != nil {
		return err
	}
	defer namespace.Close()
	if err := netns.FollowContainer(namespace, a, u); err != nil {
		return err
	}
	d.network.uplinks.applied.Store(id, u)
	return nil
}

func refusesIPv6(sysctls map[string]string) bool {
	return cmp.Or(sysctls["net.ipv6.conf.all.disable_ipv6"], "0") != "0"
}

// followFromStart applies the uplink to a container that is about to start. The caller must call done after the start.
//
// Docker has no hook between connecting a container and running its program. It doesn't report the container's process
// before that either. But Docker still has much to do when the interface comes up, so acting on that event is nearly
// always in time.
func (d *Driver) followFromStart(ctx context.Context, e *endpoint, id string) (done func()) {
	if e == nil || e.ownStack || len(e.jobs) > 0 {
		return func() {}
	}
	u, a, applied := d.network.uplinks.current(), e.Attachment, &d.network.uplinks.applied
	if e.ipv6 || e.refusesIPv6 {
		a.Address6 = netip.Addr{}
	}
	needsIPv6 := u.IPv6 && a.Address6.IsValid()
	if u.MTU == e.mtu && !needsIPv6 {
		return func() { applied.Store(id, u) }
	}
	err := netns.FollowBridge(e.bridge, u)
	older := processIDs()
	stop := whenLinksComeUp(func() {
		if _, ok := applied.Load(id); ok {
			return
		}
		if namespace := findNamespace(id, older); namespace != nil {
			defer namespace.Close()
			if netns.FollowContainer(namespace, a, u) == nil {
				applied.Store(id, u)
			}
		}
	})
	return func() {
		stop()
		// The engine may have undone a part of it.
		applied.Delete(id)
		if err := errors.Join(err, d.applyUplink(ctx, e.bridge, id, u)); err != nil {
			d.log.Debug("failed to set a container's MTU and IPv6, retrying", "container", id, "error", err)
		}
	}
}

// fitAnswers calls netns.FitAnswers for a container that has just started. Without that, it still works.
func (d *Driver) fitAnswers(ctx context.Context, e *endpoint, id string) {
	if e == nil || e.ownStack || !e.UDPCallers.IsValid() {
		return
	}
	namespace, err := d.openNetworkNamespace(ctx, id)
	if err == nil {
		defer namespace.Close()
		err = netns.FitAnswers(namespace, e.UDPCallers)
	}
	if err != nil {
		d.log.Debug("failed to tell a container the tunnel's MTU", "container", id, "error", err)
	}
}

// whenLinksComeUp calls f for the events of connected veth pairs, until stop returns. It may miss some.
func whenLinksComeUp(f func()) (stop func()) {
	events, stopped := make(chan netlink.LinkUpdate), make(chan struct{})
	if netlink.LinkSubscribe(events, stopped) != nil {
		return func() {}
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		for e := range events {
			if e.Link.Type() == "veth" && e.Flags&unix.IFF_LOWER_UP != 0 {
				f()
			}
		}
	})
	return func() {
		close(stopped)
		watching.Wait()
	}
}

// processIDs returns the names in /proc.
func processIDs() map[string]bool {
	entries, _ := os.ReadDir("/proc")
	ids := make(map[string]bool, len(entries))
	for _, e := range entries {
		ids[e.Name()] = true
	}
	return ids
}

// findNamespace opens the network namespace of a container whose processes are not among the older ones. It returns nil
// if there is none yet.
func findNamespace(id string, older map[string]bool) *os.File {
	for pid := range processIDs() {
		if older[pid] {
			continue
		}
		if cgroups, _ := os.ReadFile("/proc/" + pid + "/cgroup"); strings.Contains(string(cgroups), id) {
			if namespace, err := os.Open("/proc/" + pid + "/ns/net"); err == nil {
				return namespace
			}
		}
	}
	return nil
}
