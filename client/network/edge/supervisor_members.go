package edge

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"syscall"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/network/edge/dns"
	"cube/client/network/edge/vip"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

// Attach implements driver.PrivateNetwork. It does nothing on a node that can't have a bridge.
func (s *Supervisor) Attach(ctx context.Context, m driver.Member, taken []netip.Addr,
) (a driver.Attachment, settled func(), err error) {
	bridge, err := s.Bridge(ctx)
	if bridge == nil || err != nil {
		return a, func() {}, err
	}
	s.change(func() {
		a.Member, err = s.addMember(m, bridge.Subnet, taken)
		if m.OwnNetwork() && slices.ContainsFunc(m.Ports, func(p driver.HostPort) bool { return p.UDP }) {
			a.UDPCallers = s.table.network().Nodes()
		}
	})
	if err != nil {
		return a, nil, err
	}
	settled = func() { s.change(func() { s.settled[m.Key] = time.Now() }) }
	// A process that is restarting is no reason for an instance to fail.
	deadline := time.Now().Add(callTimeout)
	for {
		err = s.sendNetwork(ctx)
		if err == nil {
			break
		}
		if ctx.Err() != nil || time.Now().After(deadline) {
			settled()
			return a, nil, err
		}
		signal.Pause(ctx, restartInterval)
	}
	if m.Sandbox {
		a.Link = vip.NewBlock(bridge.Subnet, api.Network{}).Link(a.Address)
	}
	if forwardedByCube()(m) {
		s.openHostFirewall(ctx, false)
	}
	if m.OwnNetwork() {
		a.Address6 = vip.IPv6(a.Address)
		a.Gateway = bridge.Gateway()
		a.Search = dns.SearchList(m.NamesOf)
		a.Options = dns.Options()
	}
	return a, settled, nil
}

// addMember returns m with its address. s.mu must be held.
func (s *Supervisor) addMember(m driver.Member, subnet netip.Prefix, taken []netip.Addr) (_ driver.Member, err error) {
	var members []driver.Member
	known := false
	used := map[netip.Addr]bool{}
	for _, address := range taken {
		used[address] = true
	}
	for _, other := range s.table.network().Members {
		if other.Key == m.Key { // The driver may adopt an instance that is already running.
			known = true
			m.Address = other.Address
			continue
		}
		used[other.Address] = true
		// An instance that has just exited must not keep a port closed that is now public.
		other.Ports = slices.DeleteFunc(slices.Clone(other.Ports), func(p driver.HostPort) bool {
			return slices.ContainsFunc(m.Ports, func(q driver.HostPort) bool {
				return p.Number == q.Number && p.UDP == q.UDP
			})
		})
		other.JobAddresses = slices.DeleteFunc(slices.Clone(other.JobAddresses), func(a driver.JobAddress) bool {
			return slices.ContainsFunc(m.JobAddresses, func(b driver.JobAddress) bool { return a.Address == b.Address })
		})
		members = append(members, other)
	}
	if !known {
		if err := s.checkPortsFree(m); err != nil {
			return m, err
		}
	}
	if m.OwnNetwork() && !subnet.Contains(m.Address) {
		m.Address, err = s.nextAddress(subnet, used)
		if err != nil {
			return m, err
		}
	}
	s.settled[m.Key] = time.Time{}
	s.setMembers(append(members, m))
	return m, nil
}

// nextAddress goes round the subnet, so that an address isn't reused soon. It begins at a random place, because some
// programs derive an ID from their address, and all nodes have the same subnet. s.mu must be held.
func (s *Supervisor) nextAddress(subnet netip.Prefix, used map[netip.Addr]bool) (netip.Addr, error) {
	size := api.PrefixSize(subnet) - 3 // without the network, the gateway and the broadcast address
	if s.cursor == 0 {
		s.cursor = rand.N(size)
	}
	for range size {
		s.cursor++
		if address := api.AddressAt(subnet, 2+s.cursor%size); !used[address] {
			return address, nil
		}
	}
	return netip.Addr{}, fmt.Errorf("the node already has %d containers and sandboxes, which is the limit", size)
}

// checkPortsFree keeps a task from closing the port of one of the machine's own services by asking for it.
func (s *Supervisor) checkPortsFree(m driver.Member) error {
	for _, p := range m.Ports {
		hosts := m.Hosts
		if m.Sandbox {
			hosts = m.HostsOf(p)
		} else if !m.Container {
			hosts = append(slices.Clone(hosts), s.cfg.Address)
		}
		for _, host := range hosts {
			if portInUse(host, p) {
				return &driver.StartError{Failure: model.FailurePortTaken, Port: int(p.Number),
					Err: fmt.Errorf("port %d on %s is in use by another program", p.Number, host)}
			}
		}
	}
	return nil
}

func portInUse(host netip.Addr, p driver.HostPort) bool {
	syscall.ForkLock.RLock() // A child would hold on to the socket until it executes its program.
	defer syscall.ForkLock.RUnlock()
	socket, err := p.Listen(host)
	if err == nil {
		_ = socket.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE)
}

// Sync implements driver.PrivateNetwork.
func (s *Supervisor) Sync(ctx context.Context, containers bool, list func() ([]driver.Member, error)) error {
	if !containers {
		// Do this even if list fails. Otherwise, one unreadable sandbox would keep the process from starting.
		defer s.change(func() { s.lacksMembers = false })
	}
	began := time.Now()
	running, err := list()
	if err != nil {
		return err
	}
	var send bool
	s.change(func() {
		s.setMembers(s.merge(running, containers, began))
		s.needed = s.needed || len(running) > 0
		send = s.running
	})
	if send { // If this fails, the next call or the next process applies the change.
		if err := s.sendNetwork(ctx); err != nil {
			s.log.Debug("failed to update the members of the private network", "error", err)
		}
	}
	return nil
}

// merge updates the members from a list that was requested at began. The list has only containers, or only the other
// programs. s.mu must be held.
func (s *Supervisor) merge(running []driver.Member, containers bool, began time.Time) (members []driver.Member) {
	missing := map[driver.Key]driver.Member{}
	for _, m := range running {
		missing[m.Key] = m
	}
	for _, m := range s.table.network().Members {
		_, listed := missing[m.Key]
		delete(missing, m.Key)
		at, attached := s.settled[m.Key]
		otherKind := m.Container != containers
		tooNewForList := attached && (at.IsZero() || !at.Before(began))
		if listed || otherKind || tooNewForList {
			members = append(members, m)
		} else {
			delete(s.settled, m.Key)
		}
	}
	for _, m := range missing {
		if m.OwnNetwork() || len(m.Ports) > 0 {
			members = append(members, m)
		}
	}
	return members
}

// setMembers must be called with s.mu held.
func (s *Supervisor) setMembers(members []driver.Member) {
	if next := *s.table.network(); !reflect.DeepEqual(next.Members, members) {
		next.Members = members
		s.table.Network = &next
	}
}
