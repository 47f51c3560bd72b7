package vip

import (
	"errors"
	"os"
	"strings"

	"github.com/vishvananda/netlink"

	"cube/client/driver/netns"
)

// IPv6 forwarding has one switch for the whole machine. An interface's own setting only says whether the machine acts
// as a router there, and so ignores router advertisements. Cube turns on the switch, keeps each interface as it was,
// and drops what isn't its own. As with IPv4, it steps back when another program sets the switch to 1.

// OwnsIPv6Forwarding returns the value for Redirect.NoRouter6, given whether any task has a network of its own.
func OwnsIPv6Forwarding(tasks bool) bool {
	now := netns.IPv6Setting("all", "forwarding")
	if now == forwardingForCube {
		return true
	}
	return now == "0" && tasks && netns.MachineHasIPv6()
}

// EnsureIPv6Forwarding turns forwarding on. Rules with Redirect.NoRouter6 must be installed first.
func EnsureIPv6Forwarding() error {
	if netns.IPv6Setting("all", "forwarding") != "0" {
		return nil
	}
	entries, err := os.ReadDir(netns.IPv6Settings)
	set := func(name, setting, value string) {
		err = errors.Join(err, except(netns.SetIPv6(name, setting, value), os.ErrNotExist))
	}
	var hosts []string
	for _, e := range entries {
		name := e.Name()
		if name == "all" || netns.IPv6Setting(name, "forwarding") != "0" {
			continue
		}
		hosts = append(hosts, name)
		// Turning forwarding on deletes the advertised routes of every interface whose accept_ra isn't 2.
		if name != "default" && netns.IPv6Setting(name, "accept_ra") == "1" {
			set(name, "accept_ra", "2")
		}
	}
	if err != nil {
		return err
	}
	set("all", "forwarding", forwardingForCube)
	for _, name := range hosts {
		set(name, "forwarding", "0")
	}
	return err
}

func endIPv6Forwarding() error {
	if netns.IPv6Setting("all", "forwarding") != forwardingForCube {
		return nil
	}
	return netns.SetIPv6("all", "forwarding", "0")
}

// noRouter6Rules drop the IPv6 packets that the machine wouldn't forward without Cube. Those that only cross a bridge
// come through the same hook.
func noRouter6Rules() (rules []rule) {
	others := rule{}.version(ip6).inInterface(ownInterfaces).negated().outInterface(ownInterfaces).negated()
	links, _ := netlink.LinkList() // The next renewal tries again.
	for _, l := range links {
		if name := l.Attrs().Name; l.Type() == "bridge" && !strings.HasPrefix(name, interfacePrefix) {
			rules = append(rules, rule{}.version(ip6).inInterface(name).outInterface(name).accept())
		}
	}
	return append(rules, others.drop())
}
