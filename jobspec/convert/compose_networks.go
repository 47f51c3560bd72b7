package convert

import (
	"cmp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"cube/api"
	"cube/jobspec"
)

func (c *compose) writeNetworks() {
	labels := map[string]string{}
	for _, name := range sortedKeys(c.project.Networks) {
		labels[name] = c.claim("network", name, name, "networks."+name)
		c.writeNetwork(name, labels[name])
	}
	links := c.linkAliases()
	for _, s := range c.services {
		if HasSchedule(s.spec) {
			continue
		}
		s.writeNetworkMode()
		for _, name := range sortedKeys(s.spec.Networks) {
			s.join(labels[name], cmp.Or(s.spec.Networks[name], &types.ServiceNetworkConfig{}), links[s.spec.Name])
		}
	}
}

func (c *compose) writeNetwork(name, label string) {
	n, key := c.project.Networks[name], "networks."+name
	b := &node{key: "network", label: label, isBlock: true, what: key}
	switch {
	case bool(n.External):
		b.attr("external", quote(n.Name), 0)
	case cmp.Or(n.Driver, "bridge") != "bridge", cmp.Or(n.Ipam.Driver, "default") != "default":
		c.refuse(key+".driver", "only bridge networks are supported: %s", useExternalNetwork)
	case n.EnableIPv4 != nil && !*n.EnableIPv4:
		c.refuse(key+".enable_ipv4", "a network always has IPv4: remove the key")
	}
	for _, option := range sortedKeys(n.DriverOpts) {
		if option != "com.docker.network.driver.mtu" { // Cube follows the machine's MTU.
			c.refuse(key+".driver_opts", "%s is not supported: %s", short(option), useExternalNetwork)
		}
	}
	if n.Internal {
		b.attr("internal", "true", 0)
	}
	if n.EnableIPv6 != nil && *n.EnableIPv6 {
		b.attr("ipv6", "true", 0)
	}
	for _, pool := range n.Ipam.Config {
		b.item("subnets", quote(pool.Subnet), 0)
		if pool.Gateway != "" {
			b.item("gateways", quote(pool.Gateway), 0)
		}
	}
	if len(b.children) > 0 {
		c.job.children = append(c.job.children, b)
	}
}

// linkAliases returns the names that links give each service.
func (c *compose) linkAliases() map[string][]string {
	aliases, targets := map[string][]string{}, map[string]string{}
	for _, s := range c.services {
		for _, link := range s.spec.Links {
			target, alias, _ := strings.Cut(link, ":")
			if alias == "" || alias == target {
				continue
			}
			if cmp.Or(targets[alias], target) != target || c.service(alias) != nil {
				c.refuse(s.key+".links", "%s also names another service: choose another alias", short(alias))
			}
			targets[alias] = target
			aliases[target] = append(aliases[target], alias)
		}
	}
	return aliases
}

// resolveContainerName turns a network_mode that names one of the project's containers into one for its service.
func (s *service) resolveContainerName() {
	for _, o := range s.services {
		if o.spec.ContainerName != "" && s.spec.NetworkMode == types.ContainerPrefix+o.spec.ContainerName {
			s.spec.NetworkMode = types.ServicePrefix + o.spec.Name
		}
	}
}

func (s *service) writeNetworkMode() {
	mode := s.spec.NetworkMode
	if mode == "" {
		return
	}
	other, shared := strings.CutPrefix(mode, types.ServicePrefix)
	switch {
	case mode == "host", mode == "none":
		s.set(s.config(), "network_mode", quote(mode), "network_mode")
	case mode == "bridge", mode == "default":
		s.add("network", s.claim("network", "docker-bridge", "network_mode", s.key), "network_mode")
	case shared && s.task.find("route") != nil:
		s.refuse(s.key+".network_mode", "the network belongs to service %s: move the routes there", short(other))
	case shared:
		s.set(s.config(), "network_mode", quote("task:"+s.out.Tasks[other]), "network_mode")
	default:
		s.refuse(s.key+".network_mode", "%s is not supported: use networks", short(mode))
	}
}

func (s *service) join(network string, n *types.ServiceNetworkConfig, links []string) {
	aliases := slices.Concat([]string{s.spec.Name}, n.Aliases, links)
	implied := []string{"", s.task.label}
	if s.spec.GetScale() == 1 {
		aliases = append(aliases, cmp.Or(s.spec.ContainerName, s.project.Name+"-"+s.spec.Name+"-1"))
		implied = append(implied, jobspec.ComposeAlias(s.job.label, s.task.label, s.spec.ContainerName))
	}
	slices.Sort(aliases)
	aliases = slices.DeleteFunc(slices.Compact(aliases), func(a string) bool { return slices.Contains(implied, a) })
	onlyDefault := network == api.DefaultJobNetwork && len(s.spec.Networks) == 1
	if onlyDefault && len(aliases) == 0 && n.Ipv4Address+n.Ipv6Address == "" {
		return
	}
	b := s.add("network", network, "networks")
	s.set(b, "aliases", s.expressionList(aliases), "networks")
	for _, address := range []string{n.Ipv4Address, n.Ipv6Address} {
		if address != "" {
			b.item("addresses", quote(address), 0)
			s.stopFirst()
		}
	}
}
