package convert

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"cube/api"
)

// A project that spreads has no Docker networks. Its services reach each other through the cluster's names, on the
// ports that they declare. Whatever needs one machine is refused.

// writeSpread takes the place of writeNetworks.
func (c *compose) writeSpread() {
	for _, name := range sortedKeys(c.project.Networks) {
		n, key := c.project.Networks[name], "networks."+name
		switch {
		case bool(n.External):
			c.refuseSpread(key+".external", "a Docker network", "to let another project in, use x-cube: {allow: [blog]}")
		case n.Internal:
			c.refuseSpread(key+".internal", "a network without a way out", "remove the key")
		case len(n.Ipam.Config)+len(n.DriverOpts) > 0, cmp.Or(n.Driver, "bridge") != "bridge":
			c.refuseSpread(key, "a network with its own driver, options or subnet", "remove these settings")
		}
	}
	links := c.linkAliases()
	for _, s := range c.services {
		s.writeAliases(links[s.spec.Name])
		s.checkNetworksForSpread()
		s.checkMachineForSpread()
	}
}

func (c *compose) refuseSpread(key, what, fix string) {
	why := "the project spreads"
	if !c.spreads {
		why = "a scheduled service may run on another"
	}
	c.refuse(key, "%s only works on one machine, but %s: %s", what, why, fix)
}

// writeAliases lists the names of the service that its task's name doesn't cover.
func (s *service) writeAliases(links []string) {
	if s.spec.NetworkMode == "none" {
		return
	}
	byKey := map[string][]string{"container_name": {s.spec.ContainerName}, "links": links, "": {s.spec.Name}}
	if !strings.Contains(s.spec.Hostname, ".") { // A full name is rather for the outside, as for a mail server.
		byKey["hostname"] = []string{s.spec.Hostname}
	}
	for _, name := range sortedKeys(s.spec.Networks) {
		n := cmp.Or(s.spec.Networks[name], &types.ServiceNetworkConfig{})
		byKey["networks"] = append(byKey["networks"], n.Aliases...)
	}
	known := []string{"", s.task.label}
	for _, key := range sortedKeys(byKey) {
		for _, alias := range byKey[key] {
			alias = s.project.Hidden.Reveal(alias)
			if !slices.Contains(known, api.HostLabel(alias)) {
				known = append(known, api.HostLabel(alias))
				s.task.item("aliases", quote(alias), 0).named(strings.TrimSuffix(s.key+"."+key, "."))
			}
		}
	}
}

func (s *service) checkNetworksForSpread() {
	switch s.spec.NetworkMode {
	case "":
	case "none":
		s.writeNetworkMode()
		return
	default:
		s.refuseSpread(s.key+".network_mode", short(s.spec.NetworkMode), "remove the key")
		return
	}
	for _, name := range sortedKeys(s.spec.Networks) {
		if n := s.spec.Networks[name]; n != nil && n.Ipv4Address+n.Ipv6Address != "" {
			s.refuseSpread(s.key+".networks", "a fixed address", "use the service's name")
		}
	}
	for _, other := range s.services {
		inCommon := func(name string) bool { return slices.Contains(sortedKeys(other.spec.Networks), name) }
		checkedThere := s.spreads && other.spec.Name < s.spec.Name
		bothScheduled := HasSchedule(s.spec) && HasSchedule(other.spec)
		unchecked := !checkedThere && !bothScheduled && other.spec.NetworkMode == ""
		if unchecked && !slices.ContainsFunc(sortedKeys(s.spec.Networks), inCommon) {
			s.refuseSpread(s.key+".networks", "keeping "+s.spec.Name+" and "+other.spec.Name+" apart",
				"give all services a network in common. Other projects stay locked out")
			return
		}
	}
}

// checkMachineForSpread refuses what a service would lose on another machine. A service with data stays on its machine.
func (s *service) checkMachineForSpread() {
	stays := s.staysOnOneMachine()
	for _, v := range s.hostPaths {
		if isOnEveryMachine(v.Source) {
			continue
		}
		if other := s.sharesHostPath(v.Source); other != nil {
			s.refuseSpread(s.key+".volumes", "sharing "+short(v.Source)+" with "+other.spec.Name, "use a named volume")
		} else if !stays {
			s.refuseSpread(s.key+".volumes", short(v.Source), "use a named volume, or a path in the project")
		}
	}
	if stays {
		return
	}
	if len(s.spec.Ports) > 0 {
		s.refuseSpread(s.key+".ports", "a published port",
			"use expose for other services, and x-cube: {routes: [...]} for visitors")
	}
	if len(s.spec.Devices) > 0 {
		s.refuseSpread(s.key+".devices", "a device file", "run this service in a project of its own")
	}
	isGateway := func(entry string) bool { return strings.HasSuffix(entry, ":host-gateway") }
	if slices.ContainsFunc(s.spec.ExtraHosts.AsList(":"), isGateway) {
		s.refuseSpread(s.key+".extra_hosts", "host-gateway", "use the address of the machine that you mean")
	}
}

// staysOnOneMachine reports whether the service's data keeps all of its replicas on one machine.
func (s *service) staysOnOneMachine() bool {
	single := s.spec.GetScale() <= 1
	binds := func(b *node) bool { return b.key == "volume" && (single || b.find("per_instance") == nil) }
	writes := func(m serviceMount) bool { return !m.ReadOnly && !strings.HasSuffix(m.Source, ".sock") }
	return slices.ContainsFunc(s.task.children, binds) || (single && slices.ContainsFunc(s.hostPaths, writes))
}

// isOnEveryMachine reports whether a host path only holds settings of the system that any machine has.
func isOnEveryMachine(hostPath string) bool {
	return slices.Contains([]string{"/etc/localtime", "/etc/timezone", "/etc/ssl/certs"}, path.Clean(hostPath))
}

// sharesHostPath returns another service that mounts the path, or one above or below it. It returns nil if none does.
func (s *service) sharesHostPath(hostPath string) *service {
	overlaps := func(m serviceMount) bool { return below(hostPath, m.Source) != "" || below(m.Source, hostPath) != "" }
	for _, other := range s.services {
		if other != s && slices.ContainsFunc(other.hostPaths, overlaps) {
			return other
		}
	}
	return nil
}
