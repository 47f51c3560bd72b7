package tunnel

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"cube/api"
)

const (
	loopbackIndex = 1
	// routeProtocol marks Cube's routes. No routing daemon uses this number.
	routeProtocol = 203
)

// route is a route or a routing rule, which netlink encodes alike. The slot's port serves as the metric of its routes,
// the priority of its rules and the number of its table.
type route struct {
	kind   uint8 // such as unix.RTN_LOCAL, or unix.FR_ACT_TO_TBL for a rule
	table  uint32
	to     netip.Prefix
	from   netip.Prefix // only set in a rule
	link   uint32
	source netip.Addr
}

func (r route) unreachable() bool { return r.kind == unix.RTN_UNREACHABLE }

// baseRoutes returns the routes that don't depend on the interface. The first keeps packets for other nodes from taking
// the default route. The second stands in for an interface address, which programs might take for the machine's own.
func baseRoutes(n api.NodeNetwork) []route {
	if !n.Address.Is4() {
		return nil
	}
	return []route{
		{kind: unix.RTN_UNREACHABLE, table: unix.RT_TABLE_MAIN, to: n.Nodes()},
		{kind: unix.RTN_LOCAL, table: unix.RT_TABLE_LOCAL, to: netip.PrefixFrom(n.Address, 32), link: loopbackIndex,
			source: n.Address},
	}
}

// wantedRoutes returns all routes of a node whose containers are in subnet. Each peer has its own route, because
// another cluster on this machine may use the same range. The rules are for another agent of the same cluster: a
// response must leave through the tunnel that the request came from.
func wantedRoutes(n api.NodeNetwork, l link, subnet netip.Prefix, peers peerSet) []route {
	routes := baseRoutes(n)
	if len(peers) == 0 {
		return routes
	}
	for _, p := range peers {
		routes = append(routes, route{kind: unix.RTN_UNICAST, table: unix.RT_TABLE_MAIN,
			to: netip.PrefixFrom(p.address, 32), link: l.index, source: n.Address})
	}
	table := uint32(l.slot.port())
	routes = append(routes,
		route{kind: unix.RTN_UNICAST, table: table, to: n.Nodes(), link: l.index, source: n.Address})
	for _, from := range []netip.Prefix{netip.PrefixFrom(n.Address, 32), subnet} {
		if from.IsValid() {
			routes = append(routes, route{kind: unix.FR_ACT_TO_TBL, table: table, from: from, to: n.Nodes()})
		}
	}
	return routes
}

// setRoutes makes wanted the slot's only routes.
func (s slot) setRoutes(wanted []route) error {
	set := make(map[route]bool, len(wanted))
	for _, r := range wanted {
		set[r] = true
	}
	kept, err := s.pruneRoutes(func(r route) bool { return set[r] })
	return cmp.Or(s.addRoutes(slices.DeleteFunc(wanted, func(r route) bool { return kept[r] })), err)
}

func (s slot) addRoutes(routes []route) error {
	for _, r := range routes {
		kind := netlink.HeaderType(unix.RTM_NEWROUTE)
		if r.from.IsValid() {
			kind = unix.RTM_NEWRULE
		}
		_, err := rtnetlink(kind, netlink.Acknowledge|netlink.Create|netlink.Excl, s.encodeRoute(r))
		if err != nil && !errors.Is(err, unix.EEXIST) && !(r.from.IsValid() && lacksRules(err)) {
			return fmt.Errorf("failed to add a route to %s: %w", r.to, err)
		}
	}
	return nil
}

// lacksRules recognizes a kernel without routing rules, which is enough for one agent.
func lacksRules(err error) bool {
	return errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EAFNOSUPPORT)
}

// pruneRoutes deletes the slot's routes except those that keep accepts, and returns the latter.
func (s slot) pruneRoutes(keep func(route) bool) (kept map[route]bool, err error) {
	routes, err := rtnetlink(unix.RTM_GETROUTE, netlink.Dump, []byte{unix.AF_INET, 5: routeProtocol, 11: 0})
	rules, rulesErr := rtnetlink(unix.RTM_GETRULE, netlink.Dump, []byte{unix.AF_INET, 11: 0})
	if !lacksRules(rulesErr) {
		err = cmp.Or(err, rulesErr)
	}
	kept = map[route]bool{}
	for _, m := range append(routes, rules...) {
		switch r, own := s.decodeRoute(m); {
		case !own:
		case keep(r):
			kept[r] = true
		default:
			// Each RTM_DEL number follows its RTM_NEW number.
			_, failure := rtnetlink(m.Header.Type+1, netlink.Acknowledge, s.encodeRoute(r))
			if !errors.Is(failure, unix.ESRCH) && !errors.Is(failure, unix.ENOENT) {
				err = cmp.Or(err, failure)
			}
		}
	}
	if err != nil {
		return kept, fmt.Errorf("failed to update the routes of %s: %w", s, err)
	}
	return kept, nil
}

func (s slot) encodeRoute(r route) []byte {
	header := [unix.SizeofRtMsg]byte{unix.AF_INET, byte(r.to.Bits()), 7: r.kind}
	if r.from.IsValid() {
		header[2] = byte(r.from.Bits())
	} else {
		header[5] = routeProtocol
		header[6] = map[uint8]byte{unix.RTN_LOCAL: unix.RT_SCOPE_HOST, unix.RTN_UNICAST: unix.RT_SCOPE_LINK}[r.kind]
	}
	return encode(header[:], func(e *netlink.AttributeEncoder) {
		e.Bytes(unix.RTA_DST, r.to.Addr().AsSlice())
		e.Uint32(unix.RTA_TABLE, r.table)
		e.Uint32(unix.RTA_PRIORITY, uint32(s.port()))
		if r.from.IsValid() {
			e.Bytes(unix.RTA_SRC, r.from.Addr().AsSlice())
		}
		if r.link != 0 {
			e.Uint32(unix.RTA_OIF, r.link)
			e.Bytes(unix.RTA_PREFSRC, r.source.AsSlice())
		}
	})
}

func (s slot) decodeRoute(m netlink.Message) (r route, own bool) {
	if len(m.Data) < unix.SizeofRtMsg {
		return r, false
	}
	header, values := m.Data, decode(m.Data[unix.SizeofRtMsg:])
	r = route{kind: header[7], table: values.number(unix.RTA_TABLE),
		to: netip.PrefixFrom(values.address(unix.RTA_DST), int(header[1]))}
	own = values.number(unix.RTA_PRIORITY) == uint32(s.port())
	if m.Header.Type == unix.RTM_NEWRULE {
		r.from = netip.PrefixFrom(values.address(unix.RTA_SRC), int(header[2]))
		return r, own && r.table == uint32(s.port())
	}
	r.link, r.source = values.number(unix.RTA_OIF), values.address(unix.RTA_PREFSRC)
	return r, own && header[5] == routeProtocol
}
