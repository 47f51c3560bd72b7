package tunnel

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"cube/api"
)

const (
	loopbackIndex = 1
	// routeProtocol marks Cube's routes. No routing daemon uses this number.
	routeProtocol = 203
)

// route is a route or a routing rule. The slot's port serves as the metric of its routes, the priority of its rules
// and the number of its table.
type route struct {
	kind   int // such as unix.RTN_LOCAL; 0 for a rule
	table  int
	to     netip.Prefix
	from   netip.Prefix // only set in a rule
	link   int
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
	table := int(l.slot.port())
	routes = append(routes,
		route{kind: unix.RTN_UNICAST, table: table, to: n.Nodes(), link: l.index, source: n.Address})
	for _, from := range []netip.Prefix{netip.PrefixFrom(n.Address, 32), subnet} {
		if from.IsValid() {
			routes = append(routes, route{table: table, from: from, to: n.Nodes()})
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
	kept, pruneErr := s.pruneRoutes(func(r route) bool { return set[r] })
	missing := slices.DeleteFunc(wanted, func(r route) bool { return kept[r] })
	addErr := s.addRoutes(missing)
	return cmp.Or(addErr, pruneErr)
}

func (s slot) addRoutes(routes []route) error {
	for _, r := range routes {
		err := s.apply(r, netlink.RouteAdd, netlink.RuleAdd)
		if err == nil || errors.Is(err, unix.EEXIST) {
			continue
		}
		unsupportedRule := r.from.IsValid() && lacksRules(err)
		if !unsupportedRule {
			return fmt.Errorf("failed to add a route to %s: %w", r.to, err)
		}
	}
	return nil
}

// lacksRules reports whether err means that the kernel has no routing rules. A machine with one agent doesn't need
// them.
func lacksRules(err error) bool {
	return errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EAFNOSUPPORT)
}

// pruneRoutes deletes the slot's routes except those that keep accepts, and returns the latter.
func (s slot) pruneRoutes(keep func(route) bool) (kept map[route]bool, err error) {
	routes, err := s.listRoutes()
	kept = map[route]bool{}
	for _, r := range routes {
		if keep(r) {
			kept[r] = true
		} else {
			failure := s.apply(r, netlink.RouteDel, netlink.RuleDel)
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

// apply passes r to the function for its kind.
func (s slot) apply(r route, toRoute func(*netlink.Route) error, toRule func(*netlink.Rule) error) error {
	if r.from.IsValid() {
		rule := netlink.NewRule()
		rule.Priority = int(s.port())
		rule.Table = r.table
		rule.Src, rule.Dst = ipNet(r.from), ipNet(r.to)
		return toRule(rule)
	}
	scopes := map[int]netlink.Scope{unix.RTN_LOCAL: netlink.SCOPE_HOST, unix.RTN_UNICAST: netlink.SCOPE_LINK}
	return toRoute(&netlink.Route{Type: r.kind, Scope: scopes[r.kind], Table: r.table, Dst: ipNet(r.to),
		LinkIndex: r.link, Src: r.source.AsSlice(), Protocol: routeProtocol, Priority: int(s.port())})
}

// listRoutes may miss some routes while another program changes its own. Adding those again does no harm.
func (s slot) listRoutes() (own []route, err error) {
	kernel, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	defer kernel.Close()
	_ = kernel.SetStrictCheck(true) // makes Linux 4.20 and later filter what it lists
	routes, routesErr := kernel.RouteListFiltered(netlink.FAMILY_V4,
		&netlink.Route{Protocol: routeProtocol, Table: unix.RT_TABLE_UNSPEC},
		netlink.RT_FILTER_PROTOCOL|netlink.RT_FILTER_TABLE)
	for _, r := range routes {
		if r.Priority == int(s.port()) {
			source, _ := netip.AddrFromSlice(r.Src)
			own = append(own, route{kind: r.Type, table: r.Table, to: prefix(r.Dst), link: r.LinkIndex, source: source})
		}
	}
	rules, rulesErr := netlink.RuleList(netlink.FAMILY_V4)
	for _, r := range rules {
		if r.Priority == int(s.port()) && r.Table == int(s.port()) {
			own = append(own, route{table: r.Table, from: prefix(r.Src), to: prefix(r.Dst)})
		}
	}
	err = cmp.Or(routesErr, rulesErr)
	if lacksRules(err) || errors.Is(err, netlink.ErrDumpInterrupted) {
		return own, nil
	}
	return own, err
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), 32)}
}

func prefix(n *net.IPNet) netip.Prefix {
	p, _ := netip.ParsePrefix(n.String()) // zero for nil
	return p
}
