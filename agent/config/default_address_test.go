package config

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/internal/protocol/address"
)

func TestChooseAddress(t *testing.T) {
	for _, c := range []struct{ name, machine, route, toCluster, want string }{
		{"LAN", "docker0=172.17.0.1 eth0=192.168.1.5", "192.168.1.5", "", "192.168.1.5"},
		{"LAN on a bridge", "br-lan=192.168.1.5", "192.168.1.5", "", "192.168.1.5"},
		{"only public", "eth0=8.8.4.4 docker0=172.17.0.1 br-0a1b=172.18.0.1 cube0=10.82.0.1",
			"8.8.4.4", "", "8.8.4.4"},
		{"the provider's own address", "eth0=8.8.4.4 eth0=10.10.0.5", "8.8.4.4", "", "8.8.4.4"},
		{"public and private", "eth0=8.8.4.4 eth0=10.10.0.5 eth1=10.0.0.2", "8.8.4.4", "", "10.0.0.2"},
		{"joins over the Internet", "eth0=8.8.4.4 eth1=10.0.0.2", "8.8.4.4", "8.8.4.4", "8.8.4.4"},
		{"joins over a VPN", "eth0=8.8.4.4 eth1=10.0.0.2 wg0=10.9.0.2", "8.8.4.4", "10.9.0.2", "10.9.0.2"},
		{"only IPv6", "eth0=2a01::1 docker0=172.17.0.1", "2a01::1", "", "2a01::1"},
		{"no default route", "docker0=172.17.0.1 eth0=8.8.4.4", "", "", "8.8.4.4"},
		{"no network", "docker0=172.17.0.1", "", "", "127.0.0.1"},
	} {
		var all []hostAddress
		for entry := range strings.FieldsSeq(c.machine) {
			device, ip, _ := strings.Cut(entry, "=")
			all = append(all, hostAddress{device, net.ParseIP(ip)})
		}
		got := chooseAddress(all, net.ParseIP(c.route), func() net.IP { return net.ParseIP(c.toCluster) })
		if got.String() != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestEarlierAddressStays(t *testing.T) {
	all := []hostAddress{{"eth0", net.ParseIP("8.8.4.4")}, {"tailscale0", net.ParseIP("100.101.102.103")}}
	for earlier, want := range map[string]string{
		"8.8.4.4": "8.8.4.4", "8.8.8.8": "8.8.4.4", "10.0.0.1": "100.101.102.103",
	} {
		cfg := Config{DataDir: t.TempDir(), Server: Server{Enabled: true}}
		dir := filepath.Join(cfg.DataDir, "server")
		err := errors.Join(os.Mkdir(dir, 0o700), address.Record{Own: address.Of(earlier)}.Save(dir), cfg.Complete())
		if err != nil {
			t.Fatal(err)
		}
		if got, public := cfg.Network.(hostNetwork).defaultAddress(all, all[0].ip); got != want || public != "8.8.4.4" {
			t.Errorf("after %s: got %s and the public address %s, want %s", earlier, got, public, want)
		}
	}
}
