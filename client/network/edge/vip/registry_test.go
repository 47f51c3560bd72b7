//go:build integration

package vip

import (
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/netnstest"
)

func newClient(t *testing.T, registry, within string) Config {
	return Config{Dir: t.TempDir(), Network: api.Network{Range: netip.MustParsePrefix(within)}, Registry: registry}
}

func someRedirect() Redirect {
	return Redirect{DNS: Ports{1, 2}, Proxy: Ports{3, 4}, Proxy6: Ports{5, 6}}
}

func install(t *testing.T, c Config, wantDNS string) *Block {
	t.Helper()
	b, err := Claim(c)
	check(t, err)
	if b.DNS().String() != wantDNS {
		t.Fatalf("got the block of %s, want that of %s", b.DNS(), wantDNS)
	}
	check(t, b.AddRoutes())
	check(t, b.AddIPv6Address())
	check(t, b.Install(someRedirect(), nil))
	return b
}

func TestConcurrentClaimsGetDifferentBlocks(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	registry := t.TempDir()
	var wg sync.WaitGroup
	var taken sync.Map
	for range 16 {
		c := newClient(t, registry, "10.82.0.0/16")
		wg.Go(func() {
			if b, err := Claim(c); err != nil {
				t.Error(err)
			} else if _, twice := taken.LoadOrStore(b.Prefix(), true); twice {
				t.Errorf("two clients got %s", b.Prefix())
			}
		})
	}
	wg.Wait()
	_, err := Claim(newClient(t, registry, "10.82.0.0/16"))
	if err == nil || !strings.Contains(err.Error(), "no room") {
		t.Errorf("claim in a full range: %v", err)
	}
}

func TestBlockIsKeptUntilItsOwnerIsGone(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	registry := t.TempDir()
	a, b := newClient(t, registry, api.DefaultNetworkRange), newClient(t, registry, api.DefaultNetworkRange)
	_, err := Claim(a) // This installs nothing in the kernel, which simulates a reboot.
	check(t, err)
	install(t, b, "10.82.4.1")
	first := install(t, a, "10.82.0.1")

	check(t, os.RemoveAll(a.Dir))
	install(t, b, "10.82.4.1")
	if first.Installed(someRedirect(), nil) {
		t.Error("the table of a deleted client is still there")
	}

	check(t, os.Rename(b.Dir, b.Dir+"-moved"))
	b.Dir += "-moved"
	install(t, b, "10.82.4.1")
	c := newClient(t, registry, api.DefaultNetworkRange)
	install(t, c, "10.82.0.1")

	c.Network.Range = netip.MustParsePrefix("100.100.0.0/16")
	install(t, c, "100.100.0.1")

	check(t, Release(b))
	check(t, Release(c))
	tables, err := installedBlocks()
	check(t, err)
	left := netnstest.Sh(t, "ls %s; (ip route show table all; ip address) | grep -E '10.82|100.100|fd63' || true",
		registry)
	if len(tables) > 0 || left != "" {
		t.Errorf("left behind: %v %s", tables, left)
	}
}

func TestClaimRefusesTheMachinesNetworks(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	netnstest.Sh(t, "ip link add vpn up type bridge; ip address add 10.82.0.1/16 dev vpn")
	_, err := Claim(newClient(t, t.TempDir(), api.DefaultNetworkRange))
	if err == nil || !strings.Contains(err.Error(), "cube settings apply") {
		t.Errorf("claim in a range that is in use: %v", err)
	}
	netnstest.Sh(t, "ip route add 10.0.0.0/8 via 10.82.0.2")
	install(t, newClient(t, t.TempDir(), "10.200.0.0/15"), "10.200.0.1")
}

func TestInstalledNoticesOutdatedPorts(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	b := install(t, newClient(t, t.TempDir(), api.DefaultNetworkRange), "10.82.0.1")
	r := someRedirect()
	if !b.Installed(r, nil) {
		t.Error("the rules are not recognized")
	}
	full := make([]driver.Member, 1021)
	for i := range full {
		full[i] = driver.Member{Container: true, Address: api.AddressAt(b.Prefix(), uint32(i+2))}
	}
	check(t, b.SetMembers(r, full))
	if b.Installed(r, nil) {
		t.Error("rules with other members are accepted")
	}
	r.Proxy.UDP++
	if b.Installed(r, full) {
		t.Error("rules with another port are accepted")
	}
}

func TestInstalledOnlyListsTheRulesAfterAChange(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	b := install(t, newClient(t, t.TempDir(), api.DefaultNetworkRange), "10.82.0.1")
	listing := testing.AllocsPerRun(5, func() { listRules(b.table().Name) })
	if got := testing.AllocsPerRun(5, func() { b.Installed(someRedirect(), nil) }); got > listing/4 {
		t.Errorf("a check takes %g allocations, and a listing %g", got, listing)
	}
	netnstest.Sh(t, "nft flush chain inet %s guard", b.table().Name)
	if b.Installed(someRedirect(), nil) {
		t.Error("a table with an empty chain is accepted")
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
