package docker

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"

	"github.com/docker/docker/api/types/network"
	"github.com/vishvananda/netlink"

	"cube/api"
)

// jobSubnetBits is the size of the subnets that the node chooses. With its own sizes, Docker only has 31 networks.
const jobSubnetBits = 24

// defaultPools are for an engine without default-address-pools. They are private ranges, because programs trust a proxy
// that has such an address. Docker only uses the first two after many others. The last is for machines that route all
// of 172.16.0.0/12.
func defaultPools() []netip.Prefix {
	return parsePrefixes("172.27.0.0/16", "172.26.0.0/16", "10.227.0.0/16")
}

var errSubnetTaken = errors.New("which the node already uses: choose another, or remove the Docker network that has it")

// chooseSubnets returns the subnets for a new network. They take nothing from the machine's routes or other networks.
func (d *Driver) chooseSubnets(ctx context.Context, name string, n api.JobNetwork, others []network.Summary,
) ([]netip.Prefix, error) {
	taken, err := routedPrefixes()
	if err != nil {
		return nil, err
	}
	for _, other := range others {
		taken = append(taken, subnetsOf(other)...)
	}
	sum := sha256.Sum256([]byte(name))
	sum[0] = 0xfd // a unique local address (RFC 4193)
	var v4 netip.Prefix
	v6 := netip.PrefixFrom(netip.AddrFrom16([16]byte(sum[:])), 64).Masked()
	for _, subnet := range parsePrefixes(n.Subnets...) {
		i := slices.IndexFunc(taken, subnet.Overlaps)
		switch {
		case i >= 0:
			return nil, fmt.Errorf("subnet %s overlaps %s, %w", subnet, taken[i], errSubnetTaken)
		case subnet.Addr().Is4():
			v4 = subnet
		default:
			v6 = subnet
		}
	}
	if !v4.IsValid() {
		v4, err = d.freeSubnet(ctx, taken)
	}
	if n.IPv6 {
		return []netip.Prefix{v4, v6}, err
	}
	return []netip.Prefix{v4}, err
}

// freeSubnet searches each pool from its end, because Docker and users start at the beginning.
func (d *Driver) freeSubnet(ctx context.Context, taken []netip.Prefix) (netip.Prefix, error) {
	info, err := d.engine().Info(ctx)
	if err != nil {
		return netip.Prefix{}, err
	}
	var pools []netip.Prefix
	for _, p := range info.DefaultAddressPools {
		if pool, _ := netip.ParsePrefix(p.Base); pool.Addr().Is4() {
			pools = append(pools, pool.Masked())
		}
	}
	if len(pools) == 0 {
		pools = defaultPools()
	}
	const size = 1 << (32 - jobSubnetBits)
	for _, pool := range pools {
		for end := api.PrefixSize(pool); end >= size; end -= size {
			subnet := netip.PrefixFrom(api.AddressAt(pool, end-size), jobSubnetBits)
			if !slices.ContainsFunc(taken, subnet.Overlaps) {
				return subnet, nil
			}
		}
	}
	return netip.Prefix{}, errors.New("the node has no free subnet: add default-address-pools to Docker's daemon.json")
}

// routedPrefixes returns the destinations in all routing tables, except for default routes and their halves.
func routedPrefixes() (list []netip.Prefix, err error) {
	routes, err := netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{}, netlink.RT_FILTER_TABLE)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // Each container that starts changes the routes.
		return nil, fmt.Errorf("failed to list the node's routes: %w", err)
	}
	for _, r := range routes {
		if p, _ := netip.ParsePrefix(r.Dst.String()); p.Bits() >= 8 {
			list = append(list, p)
		}
	}
	return list, nil
}

// freeAddress returns the zero value if the subnet is full. The same key gets the same address while that is free,
// because programs such as nginx only resolve a name once.
func freeAddress(subnet netip.Prefix, key string, taken []netip.Addr) netip.Addr {
	hostBits := min(subnet.Addr().BitLen()-subnet.Bits(), 16)
	size := uint32(1)<<hostBits - 2 // without the first and the last address
	first := crc32.ChecksumIEEE([]byte(key)) % size
	for i := range size {
		raw := subnet.Addr().AsSlice()
		low := raw[len(raw)-4:]
		offset := 1 + (first+i)%size
		binary.BigEndian.PutUint32(low, binary.BigEndian.Uint32(low)+offset)
		if address, _ := netip.AddrFromSlice(raw); !slices.Contains(taken, address) {
			return address
		}
	}
	return netip.Addr{}
}

func subnetsOf(n network.Inspect) (list []netip.Prefix) {
	for _, c := range n.IPAM.Config {
		list = append(list, parsePrefixes(c.Subnet)...)
	}
	return list
}

func parsePrefixes(texts ...string) (list []netip.Prefix) {
	for _, text := range texts {
		if p, err := netip.ParsePrefix(text); err == nil {
			list = append(list, p.Masked())
		}
	}
	return list
}

func parseAddresses(texts []string) (list []netip.Addr) {
	for _, text := range texts {
		if address, err := netip.ParseAddr(text); err == nil {
			list = append(list, address)
		}
	}
	return list
}
