package convert

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"cube/api"
)

// portRange is a port block.
type portRange struct {
	to, static, count int
	protocol, address string
	block             *node
}

// shortestRange is the smallest number of consecutive ports that become one block. Fewer ports stay separate, so that
// each can have a route.
const shortestRange = 5

// plus returns the single port that comes n ports after p.
func (p *portRange) plus(n int) portRange {
	return portRange{to: p.to + n, static: p.static + n, count: 1, protocol: p.protocol, address: p.address}
}

func (s *service) writePorts() {
	if s.spec.NetworkMode == "none" { // Docker ignores the ports then.
		return
	}
	ports := s.publishedPorts()
	for len(ports) > 0 {
		p, n := ports[0], 1
		for n < len(ports) && p.static != 0 && ports[n] == p.plus(n) {
			n++
		}
		if n >= shortestRange {
			p.count = n
		}
		ports = ports[p.count:]
		b := s.addPort(&p)
		if p.static != 0 {
			b.attr("static", strconv.Itoa(p.static), 0)
		}
		if p.count > 1 {
			b.attr("count", strconv.Itoa(p.count), 0)
		}
		if p.protocol != "tcp" {
			b.attr("protocol", quote(p.protocol), 0)
		}
		if p.address != "" {
			b.attr("address", quote(p.address), 0)
		} else {
			b.attr("public", "true", 0)
		}
	}
}

// publishedPorts returns single ports, because compose-go takes ranges apart.
func (s *service) publishedPorts() (ports []portRange) {
	for _, p := range s.spec.Ports {
		first, _, _ := strings.Cut(p.Published, "-") // Any port of such a range will do.
		static, err := strconv.Atoi(cmp.Or(first, "0"))
		if err != nil {
			s.refuse(s.key+".ports", "%q is not a port number", short(p.Published))
		}
		if s.spec.NetworkMode == "host" { // The program opens the port itself.
			static = int(p.Target)
			p.HostIP = ""
		}
		if static != 0 && s.spec.GetScale() > 1 {
			s.refuse(s.key+".ports", "replicas can't share port %d: use a route under x-cube", static)
		}
		if address, _ := netip.ParseAddr(p.HostIP); address.IsUnspecified() {
			p.HostIP = ""
		}
		ports = append(ports, portRange{
			to:       int(p.Target),
			static:   static,
			count:    1,
			protocol: strings.ToLower(p.Protocol),
			address:  p.HostIP,
		})
	}
	slices.SortFunc(ports, func(a, b portRange) int {
		return cmp.Or(cmp.Compare(a.protocol, b.protocol), cmp.Compare(a.address, b.address),
			a.static-b.static, a.to-b.to)
	})
	return slices.Compact(ports)
}

func (s *service) addPort(p *portRange) *node {
	p.block = s.add("port", s.task.freeLabel("port", fmt.Sprint(p.protocol, "-", p.to)), "ports")
	p.block.attr("to", strconv.Itoa(p.to), 0)
	s.ports = append(s.ports, p)
	return p.block
}

// routePort returns the quoted label of a port in the container. An empty number means the service's only TCP port. If
// there is no such port, it refuses the key.
func (s *service) routePort(number, key string) string {
	known := map[string]bool{}
	for _, p := range s.ports {
		if p.protocol == "tcp" {
			known[strconv.Itoa(p.to)] = true
		}
	}
	for _, exposed := range s.spec.Expose {
		known[strings.TrimSuffix(exposed, "/tcp")] = true
	}
	if len(known) == 1 {
		number = cmp.Or(number, sortedKeys(known)[0])
	}
	to, err := strconv.Atoi(number)
	if err != nil {
		s.refuse(key, "a route needs the number of the port in the container: write it as in {host: example.com, port: 80}")
		return ""
	}
	return quote(s.clusterPort(to, "tcp", key).label)
}

// clusterPort returns a port block that edges and other jobs can use, and adds it if there is none.
func (s *service) clusterPort(to int, protocol, key string) *node {
	for _, p := range s.ports {
		if p.to == to && p.count == 1 && p.protocol == protocol && !p.onLoopback() {
			return p.block
		}
	}
	block := s.addPort(&portRange{to: to, count: 1, protocol: protocol}).named(key)
	if protocol == api.PortUDP {
		block.attr("protocol", quote(protocol), 0)
	}
	return block
}

func (p *portRange) onLoopback() bool {
	address, _ := netip.ParseAddr(p.address)
	return address.IsLoopback()
}

// writeAllow declares the ports that the cluster's names lead to, and opens them to the callers under x-cube and
// to the scheduled services.
func (s *service) writeAllow() {
	key := s.key + "." + extensionKey + ".allow"
	callers := slices.Concat(s.allow, s.scheduledCallers())
	if len(callers) > 0 || s.spreads {
		s.addClusterPorts()
	}
	if len(callers) == 0 {
		return
	}
	if len(s.allow) > 0 && !slices.ContainsFunc(s.ports, func(p *portRange) bool { return !p.onLoopback() }) {
		s.refuse(key, "list the port that other jobs may use, as in expose: [5432]")
	}
	var entries []string
	for _, entry := range callers {
		entries = append(entries, quote(entry))
	}
	for _, p := range s.ports {
		switch {
		case p.block.find("public") == nil && p.address == "":
			p.block.attr("allow", list(entries), 0).named(key)
		case len(s.allow) > 0 && !p.onLoopback():
			// Everyone can reach it, so callers in other namespaces may also use its name.
			p.block.attr("allow", `["*"]`, 0)
		}
	}
}

// addClusterPorts adds the ports that the service exposes. For its project, that includes the published ones.
func (s *service) addClusterPorts() {
	if s.spec.NetworkMode == "none" {
		return
	}
	for _, exposed := range s.spec.Expose {
		number, protocol, _ := strings.Cut(exposed, "/")
		to, err := strconv.Atoi(number)
		if err != nil {
			s.refuse(s.key+".expose", "allow, spread and schedule need single ports, got %s", short(exposed))
			continue
		}
		s.clusterPort(to, cmp.Or(protocol, "tcp"), s.key+".expose")
	}
	for _, p := range slices.Clone(s.ports) {
		// With allow, the port would be opened to other jobs, which only expose should do.
		if p.onLoopback() && len(s.allow) == 0 {
			s.clusterPort(p.to, p.protocol, s.key+".ports")
		}
	}
}
