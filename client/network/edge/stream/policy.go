package stream

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"

	"cube/api"
	"cube/client/network/edge/refusal"
	"cube/client/network/edge/table"
	"cube/internal/model"
)

var (
	errUnknownCaller = errors.New("the address belongs neither to the node nor to one of its instances")
	errForbidden     = errors.New("the port's 'allow' setting doesn't include the caller")
)

// permitKey identifies the connections of one container to one port.
type permitKey struct {
	from    netip.Addr
	caller  api.SlotName
	service *table.Service
	label   string
	at      uint16
	udp     bool
}

// permit is shared by all connections with the same permitKey. So the cost of a routing update doesn't depend on the
// number of connections.
type permit struct {
	revoked context.Context
	revoke  context.CancelFunc
	users   int
}

// Refusals returns the counter to which the proxy adds the connections that it refuses.
func (p *Proxy) Refusals() *refusal.Counter { return &p.refusals }

// Caller returns the slot of the container with the given address.
func (p *Proxy) Caller(address netip.Addr) (_ api.SlotName, known bool) {
	callers := p.callers.Load()
	if callers == nil {
		return api.SlotName{}, false
	}
	return api.ParseSlotName((*callers)[address])
}

// Apparent returns the address to check against a "from" setting, for a peer that has dialed the given address. A
// container on another node appears with its machine's address, so a container on this node does too. The container
// can't choose another of the machine's addresses, such as a VPN address.
func (p *Proxy) Apparent(peer, dialed netip.Addr) netip.Addr {
	if _, own := p.Caller(peer); own && p.config.CallsFrom != nil {
		return cmp.Or(p.config.CallsFrom(dialed), peer)
	}
	return peer
}

// authorize decides whether a connection may be made. The connection must end once revoked is done, and call release
// when it has ended. Exposed ports and the node's own programs are not restricted.
func (p *Proxy) authorize(ctx context.Context, t target) (revoked context.Context, release func(), err error) {
	caller, known := p.Caller(t.caller)
	switch {
	case t.label != "", !known && isOwn(t.caller):
		return context.Background(), func() {}, nil
	case !known:
		return nil, nil, errUnknownCaller
	case t.service == "":
		return nil, nil, table.ErrNotFound
	}
	ctx, cancel := context.WithTimeout(ctx, holdTime)
	defer cancel()
	service, err := p.config.Table.LookupFor(ctx, t.caller, t.service)
	if err != nil {
		return nil, nil, err
	}
	if p.config.Hides != nil && p.config.Hides(t.caller, service.Spec()) {
		return nil, nil, table.ErrNotFound
	}
	p.permitsMu.Lock() // before reading the spec, so that Enforce can't miss this connection
	defer p.permitsMu.Unlock()
	spec := service.Spec()
	key := permitKey{from: t.caller, caller: caller, service: service, at: t.at, udp: t.udp}
	i := slices.IndexFunc(spec.Ports, t.matches)
	switch {
	case i < 0:
		err = errNoPort
	case !spec.Ports[i].Allow.Allows(spec.Job, caller):
		err = errForbidden
	default:
		key.label, _, _ = strings.Cut(spec.Ports[i].Label, "/") // A suffix marks a port of an older version.
		revoked, release = p.grant(key)
		return revoked, release, nil
	}
	p.countRefusal(key)
	return nil, nil, err
}

// grant adds a user to a permit. p.permitsMu must be held.
func (p *Proxy) grant(key permitKey) (revoked context.Context, release func()) {
	held := p.permits[key]
	if held == nil {
		held = &permit{}
		held.revoked, held.revoke = context.WithCancel(context.Background())
		p.permits[key] = held
	}
	held.users++
	return held.revoked, func() {
		p.permitsMu.Lock()
		defer p.permitsMu.Unlock()
		held.users--
		if held.users == 0 && p.permits[key] == held {
			delete(p.permits, key)
		}
	}
}

func (p *Proxy) countRefusal(key permitKey) {
	spec := key.service.Spec()
	p.refusals.Add(key.caller, model.RefusedTarget{Kind: api.RefusedPort, Name: api.ServiceName(spec.Job, spec.Task),
		Port: key.at, UDP: key.udp}, 1)
}

// Enforce closes the connections that are no longer allowed. Call it after each update of the table.
func (p *Proxy) Enforce() {
	p.permitsMu.Lock()
	defer p.permitsMu.Unlock()
	for key, held := range p.permits {
		caller, known := p.Caller(key.from)
		reassigned := known && caller != key.caller // The address's new owner must not inherit a UDP flow.
		if !reassigned {
			if !key.forbidden() {
				continue
			}
			p.countRefusal(key)
		}
		held.revoke()
		delete(p.permits, key)
	}
}

// forbidden reports whether the port now refuses the caller. The port may have a new number or a new label. If it is
// gone, its instances are stopping, and their connections may finish.
func (k permitKey) forbidden() bool {
	spec := k.service.Spec()
	allowed := func(t target) bool {
		i := slices.IndexFunc(spec.Ports, t.matches)
		return i < 0 || spec.Ports[i].Allow.Allows(spec.Job, k.caller)
	}
	return !allowed(target{label: k.label, udp: k.udp}) || !allowed(target{at: k.at, udp: k.udp})
}

// isOwn reports whether an address belongs to this machine, in which case it is its own route's source. Nothing is
// sent. The bridge's rules keep containers from forging such an address.
func isOwn(address netip.Addr) bool {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(address, 1)))
	if err != nil {
		return false
	}
	defer conn.Close()
	return plain(conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr()) == address
}
