package client

import (
	"net/netip"
	"testing"

	"cube/api"
)

func TestForbidsDownload(t *testing.T) {
	for address, want := range map[string]bool{
		"127.0.0.2": true, "::1": true, "0.0.0.0": true, "::": true, "169.254.169.254": true, "fe80::1": true,
		"168.63.129.16": true, "fd00:ec2::254": true, "198.19.0.7": true,
		"10.0.0.5": false, "203.0.113.1": false, "2001:db8::1": false,
	} {
		if got := forbidsDownload(api.Network{}, netip.MustParseAddr(address)); got != want {
			t.Errorf("%s: forbidden = %v, want %v", address, got, want)
		}
	}
}
