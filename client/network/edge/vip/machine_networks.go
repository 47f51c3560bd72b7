package vip

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// MachineNetworks lists the private networks in all of the machine's routing tables, and its private addresses. It
// leaves out what Cube has added, so that several clusters on a machine can have the same range. It needs no
// privileges.
func MachineNetworks() (list model.MachineNetworks, err error) {
	routes, err := netlink.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{}, netlink.RT_FILTER_TABLE)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // Each container that starts changes the routes.
		return nil, fmt.Errorf("failed to list the machine's routes: %w", err)
	}
	private, devices := api.PrivateNetworks(), deviceNames{}
	for _, r := range routes {
		to, _ := netip.ParsePrefix(r.Dst.String())
		if to.Bits() < 8 || !slices.ContainsFunc(private, to.Overlaps) { // VPNs split the default route in halves.
			continue
		}
		if r.Type != unix.RTN_UNICAST && r.Type != unix.RTN_LOCAL {
			continue
		}
		device, exists := devices.of(r)
		own := device == "lo" || strings.HasPrefix(device, interfacePrefix)
		if exists && !own {
			viaGateway := r.Gw != nil || r.Via != nil || len(r.MultiPath) > 0
			list = append(list, model.MachineNetwork{Prefix: to, ViaGateway: viaGateway, Device: device})
		}
	}
	return list, nil
}

// deviceNames caches the names of interfaces by index. Listing them all costs more, because each container has one.
type deviceNames map[int]string

// of returns the name of a route's first interface. It returns false if that has been deleted in the meantime.
func (names deviceNames) of(r netlink.Route) (string, bool) {
	index := r.LinkIndex
	if len(r.MultiPath) > 0 {
		index = r.MultiPath[0].LinkIndex
	}
	if names[index] == "" {
		link, err := netlink.LinkByIndex(index)
		if err != nil {
			return "", false
		}
		names[index] = link.Attrs().Name
	}
	return names[index], true
}

// Overlap says which of the machine's networks conflicts with the cluster's range, or returns "".
func Overlap(within netip.Prefix) reason.Reason {
	networks, err := MachineNetworks()
	if err != nil {
		return reason.FromText(err.Error())
	}
	if n, found := networks.Conflict(within); found {
		return reason.RangeOverlaps.New(within.String(), n.Prefix.String(), n.Device, networks.FreeRange().String())
	}
	return ""
}
