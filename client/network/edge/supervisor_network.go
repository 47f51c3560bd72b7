package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/driver"
	"cube/client/driver/netns"
	"cube/client/network/edge/vip"
	"cube/internal/lib/signal"
)

// hostFirewallInterval is how often the agent checks that the machine's firewall still has Cube's rule.
const hostFirewallInterval = 5 * time.Second

// networkState is what a process needs to protect the node's instances. It is never modified in place.
type networkState struct {
	api.NodeNetwork
	LAN     netip.Addr // see vip.Redirect
	Machine netip.Addr // the address that the agent advertises
	Members []driver.Member
}

// callers returns the argument for stream.Proxy.SetCallers.
func (n *networkState) callers() map[netip.Addr]string {
	callers := map[netip.Addr]string{}
	for _, m := range n.Members {
		for _, a := range m.JobAddresses {
			callers[a.Address] = m.Caller
		}
		if m.Address.IsValid() {
			callers[m.Address] = m.Caller
			callers[vip.IPv6(m.Address)] = m.Caller
		}
	}
	return callers
}

func (n *networkState) hasSandbox() bool {
	return slices.ContainsFunc(n.Members, func(m driver.Member) bool { return m.Sandbox })
}

// forwardedByCube returns a test for the members that send packets for which Docker has no rules.
func forwardedByCube() func(driver.Member) bool {
	ipv6 := netns.MachineHasIPv6()
	return func(m driver.Member) bool { return m.Sandbox || (m.Container && ipv6) }
}

// lacksForwarding reports whether the machine has containers, but doesn't forward their packets.
func (n *networkState) lacksForwarding() bool {
	isContainer := func(m driver.Member) bool { return !m.Sandbox && m.Address.IsValid() }
	return slices.ContainsFunc(n.Members, isContainer) && !vip.Forwards()
}

func (t *savedTable) network() *networkState { return cmp.Or(t.Network, &networkState{}) }

// networkBeforeJoining returns a range for an edge that starts before its node knows the cluster's, or nil if the
// default one is free. The routes of a range in use could cut the machine off from the servers.
func networkBeforeJoining() *networkState {
	networks, _ := vip.MachineNetworks() // Claiming the block reports the error.
	free := networks.FreeRange()
	if free.String() == api.DefaultNetworkRange {
		return nil
	}
	return &networkState{NodeNetwork: api.NodeNetwork{Network: api.Network{Range: free}}}
}

// SetNetwork applies the cluster's settings. A new range restarts the process. SetNetwork does not block.
func (s *Supervisor) SetNetwork(n api.NodeNetwork) {
	s.change(func() {
		old := s.table.network()
		next := &networkState{NodeNetwork: n, Machine: s.cfg.Address, Members: old.Members}
		if !n.Address.IsValid() && api.IsPrivate(s.cfg.Address) {
			next.LAN = s.cfg.Address
		}
		if n.Prefix() != old.Prefix() {
			s.blockErr = nil
		}
		if next.NodeNetwork != old.NodeNetwork || next.Machine != old.Machine || next.LAN != old.LAN {
			s.table.Network = next
		}
	})
}

// outdated reports whether the running process lacks the block that it should have. s.mu must be held.
func (s *Supervisor) outdated() bool {
	if s.status.Settings.Network.Prefix() != s.table.network().Prefix() {
		return true
	}
	hasFailed := s.blockErr != nil || s.startProblem != "" || s.status.NamesError != ""
	return !hasFailed && !s.status.DNS.IsValid()
}

// Bridge implements driver.PrivateNetwork. It starts the process if necessary, and waits for it.
func (s *Supervisor) Bridge(ctx context.Context) (bridge *driver.Bridge, err error) {
	var retry bool
	s.change(func() {
		s.needed = true
		retry = s.blockErr != nil && !unsupported(s.blockErr)
	})
	if retry {
		s.updating.Lock()
		s.claimBlock(s.network().Network)
		s.updating.Unlock()
	}
	s.waitFor(ctx, func() bool {
		current := s.running && !s.outdated()
		switch {
		case current && s.status.DNS.IsValid():
			block := s.status.block()
			bridge = &driver.Bridge{Name: block.Bridge(), Subnet: block.Prefix(),
				Subnet6: vip.IPv6Prefix(block.Prefix())}
		case s.blockErr != nil:
			err = s.blockErr
			if unsupported(err) || s.cfg.Dev {
				err = s.withoutRules(s.blockProblem)
			}
		case current:
			err = s.withoutRules(s.status.namesProblem())
		case s.startProblem != "":
			err = errors.New(wording.Reason(s.startProblem))
		case s.removed.Err() != nil:
			err = errors.New("the node has been removed from the cluster")
		default:
			return false
		}
		return true
	})
	return bridge, cmp.Or(ctx.Err(), err)
}

// withoutRules returns an error if instances must not start on a node that can't have firewall rules, for the given
// reason. Other nodes trust what comes out of the tunnel, so a container there could reach every namespace.
// s.mu must be held.
func (s *Supervisor) withoutRules(problem reason.Reason) error {
	if !s.table.network().Address.IsValid() {
		return nil
	}
	cause, _ := reason.Unprotected.Parse(problem)
	return errors.New(wording.Reason(reason.NoInstanceStart.New(cmp.Or(cause, problem))))
}

// Subnet returns the subnet of the node's bridge, or the zero value if it has none yet. It doesn't start the process.
func (s *Supervisor) Subnet() netip.Prefix {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.status == nil || !s.status.DNS.IsValid() {
		return netip.Prefix{}
	}
	return s.status.block().Prefix()
}

// block returns the address block of the process. s.DNS must be valid.
func (s *status) block() *vip.Block {
	first := s.DNS.Prev() // The DNS server has the block's second address.
	return vip.NewBlock(netip.PrefixFrom(first, 32), s.Settings.Network)
}

func (s *Supervisor) network() *networkState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.network()
}

// sendNetwork returns once the process has applied the current state. Concurrent callers share a request.
func (s *Supervisor) sendNetwork(ctx context.Context) error {
	s.sending.Lock()
	defer s.sending.Unlock()
	s.mu.Lock()
	state := s.table.Network
	s.mu.Unlock()
	if state == s.sent {
		return nil
	}
	var problem string
	// Ignore cancellation, so that this request can't arrive after the next one.
	err := call(context.WithoutCancel(ctx), s.cfg.Dir, request{Method: methodNetwork, Network: state}, &problem)
	if err == nil && problem != "" {
		err = errors.New(problem)
	}
	if err != nil {
		return fmt.Errorf("failed to update the edge process: %w", err)
	}
	s.sent = state
	return nil
}

// keepHostFirewallOpen restores Cube's rule in the machine's firewall until ctx is done.
func (s *Supervisor) keepHostFirewallOpen(ctx context.Context) {
	for {
		s.waitFor(ctx, func() bool { return len(s.table.network().Members) > 0 })
		if ctx.Err() != nil {
			return
		}
		s.openHostFirewall(ctx, true)
		signal.Pause(ctx, hostFirewallInterval)
	}
}

// openHostFirewall is slow. Unless check is set, it does nothing once the firewall is open for forwarding.
func (s *Supervisor) openHostFirewall(ctx context.Context, check bool) {
	if !check && s.openToForward.Load() {
		return
	}
	s.opening.Lock()
	defer s.opening.Unlock()
	if !check && s.openToForward.Load() {
		return
	}
	forwarded := slices.ContainsFunc(s.network().Members, forwardedByCube())
	err := vip.OpenHostFirewall(ctx, forwarded)
	firstFailure := err != nil && !s.openingFailed
	if firstFailure && ctx.Err() == nil {
		s.log.Warn("failed to add a rule to the machine's firewall, which may block the tasks' traffic", "error", err)
	}
	s.openingFailed = err != nil
	s.openToForward.Store(forwarded)
}
