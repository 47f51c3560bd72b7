package edge

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/network/edge/vip"
	"cube/internal/model"
)

// Notes returns messages to show when the agent starts.
func (s *Supervisor) Notes() []string { return s.notes }

// LogPath returns the path of the process's log.
func (s *Supervisor) LogPath() string { return filepath.Join(s.cfg.Dir, logFile) }

// Ingress returns the ingress settings, updated with the ports that were actually opened.
func (s *Supervisor) Ingress() IngressSettings {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cfg.Ingress
}

// SetNamesProblem implements driver.PrivateNetwork.
func (s *Supervisor) SetNamesProblem(problem reason.Reason) {
	s.setNamesProblem(&s.driverProblem, problem)
}

func (s *Supervisor) setNamesProblem(field *reason.Reason, problem reason.Reason) {
	s.change(func() {
		if problem != "" && problem != *field {
			s.log.Warn(wording.Reason(reason.NoServiceNames.New(problem)))
		}
		*field = problem
	})
}

// Fingerprint sets n.Edge, and adds an attribute to n for each kind of problem.
func (s *Supervisor) Fingerprint(n *api.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	latest := cmp.Or(s.status, &status{})
	in := s.cfg.Ingress
	var problems []reason.Reason
	if s.startProblem != "" {
		problems = append(problems, s.startProblem)
		if s.running && in.Enabled {
			in = latest.Settings.Ingress
		}
	}
	s.describeEdge(n, in)
	for _, port := range slices.Sorted(maps.Keys(latest.PortErrors)) {
		problems = append(problems, reason.EdgePortTaken.New(port, latest.PortErrors[port]))
		n.Attributes["edge.expose."+port] = fmt.Sprintf("%.100s", latest.PortErrors[port]) // shown by 'cube route'
	}
	problems = append(problems, s.networkProblems(latest)...)
	for _, kind := range latest.Shortages {
		problems = append(problems, reason.EdgeLacks.New(string(kind)))
	}
	if len(problems) > 0 {
		n.Attributes["edge.trouble"] = string(reason.Limit(reason.Join(problems...), maxTrouble))
	}
	// The process only starts with the first instance. The scheduler must know before then if the node is unprotected.
	lacksPrivileges := os.Geteuid() != 0 && !latest.DNS.IsValid()
	if lacksPrivileges || unsupported(s.blockErr) || latest.NamesError != "" {
		n.Attributes[api.AttributeUnprotected] = "true"
	}
	if problem := cmp.Or(s.driverProblem, s.blockProblem, latest.namesProblem()); problem != "" {
		cause, lacksRules := reason.Unprotected.Parse(problem)
		if lacksRules && s.table.network().Address.IsValid() {
			problem = reason.NoInstanceStart.New(cause)
		}
		n.Attributes["names.trouble"] = string(reason.NoServiceNames.New(problem))
	}
}

const maxTrouble = 1000 // bytes

func (s *status) namesProblem() reason.Reason {
	if s.NamesError == "" {
		return ""
	}
	return reason.Unprotected.New(reason.Of(s.NamesError))
}

// networkProblems returns what is wrong with the machine's network. s.mu must be held.
func (s *Supervisor) networkProblems(latest *status) (problems []reason.Reason) {
	// The tunnel's routes can hide a part of another network before the node has a block, and a VPN can come up later.
	network := s.table.network()
	rangeInUse := network.Address.IsValid() || latest.DNS.IsValid()
	if s.blockErr == nil && rangeInUse {
		if problem := vip.Overlap(network.Prefix()); problem != "" {
			problems = append(problems, problem)
		}
	}
	if s.table.network().lacksForwarding() {
		problems = append(problems, reason.ForwardingOff.New())
	}
	return problems
}

// UsesPort reports whether the edge accepts traffic on the given IP address and port. An empty address means any.
func (s *Supervisor) UsesPort(address string, port int, udp bool) bool {
	in := s.Ingress()
	otherAddress := in.Bind != "" && address != "" && in.Bind != address
	if !in.Enabled || otherAddress {
		return false
	}
	webPort := port == in.HTTPPort || port == in.HTTPSPort
	if !udp && webPort {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.table.Update
	if u == nil || u.Ingress == nil {
		return false
	}
	return slices.ContainsFunc(u.Ingress.Ports, func(p model.IngressPort) bool {
		return p.Listen == port && p.UDP == udp
	})
}

// describeEdge says whether the node is an edge. s.mu must be held.
func (s *Supervisor) describeEdge(n *api.Node, in IngressSettings) {
	if in.Enabled {
		n.Edge = &api.EdgeInfo{HTTPPort: in.HTTPPort, HTTPSPort: in.HTTPSPort, Local: s.mode == api.EdgeModeLocal}
		if addresses := s.publicAddresses(n, in); len(addresses) > 0 && n.PublicEdge() {
			n.Attributes[api.AttributePublicAddresses] = strings.Join(addresses, " ")
		}
		if len(s.yielded) > 0 {
			n.Attributes[api.AttributeEdgeYielded] = formatPorts(s.yielded)
		}
		if in.Bind != "" {
			n.Attributes["edge.bind"] = in.Bind // shown by 'cube node edge'
		}
	} else if s.cfg.Switchable && s.mode == "" {
		n.Attributes[api.AttributeEdgeUndecided] = "true"
	}
}
