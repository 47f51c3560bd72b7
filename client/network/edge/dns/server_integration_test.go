//go:build integration

package dns

import (
	"testing"

	"github.com/miekg/dns"

	"cube/internal/test/netnstest"
)

func TestRecords(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	serve(t, "nameserver 127.0.0.53") // Nothing listens there, so all forwarded queries fail.
	reverse6, _ := dns.ReverseAddr("fd63:7562:6500::10.83.0.2")
	for _, c := range [][3]string{
		{"A", "db.shop.cube.internal.", "NOERROR 10.83.0.2"},
		{"A", "DB.Shop.CUBE.internal.", "NOERROR 10.83.0.2"},
		{"A", "db.cube.internal.", "NOERROR 10.83.0.3"},
		{"AAAA", "db.cube.internal.", "NOERROR +SOA"},
		{"MX", "db.cube.internal.", "NOERROR +SOA"},
		{"A", "500.db.shop.cube.internal.", "NXDOMAIN +SOA"},
		{"A", "gone.cube.internal.", "NXDOMAIN +SOA"},
		{"A", "www.example.com.cube.internal.", "NXDOMAIN +SOA"},
		{"A", "_.cube.internal.", "NXDOMAIN +SOA"},
		{"A", "ns.cube.internal.", "NXDOMAIN +SOA"},
		{"A", "db.", "NXDOMAIN"},
		{"SRV", "_sql._tcp.db.shop.cube.internal.",
			"NOERROR 0 1 5432 0.db.shop.cube.internal. 0 1 5432 2.db.shop.cube.internal."},
		{"SRV", "_sql._udp.db.shop.cube.internal.", "NXDOMAIN +SOA"},
		{"PTR", "2.0.83.10.in-addr.arpa.", "NOERROR db.shop.cube.internal."},
		{"PTR", reverse6, "NOERROR db.shop.cube.internal."},
		{"PTR", "9.0.83.10.in-addr.arpa.", "NXDOMAIN +SOA"},
		{"SOA", "cube.internal.", "NOERROR ns.cube.internal. hostmaster.cube.internal. 1 3600 600 86400 1"},
		{"AXFR", "example.com.", "REFUSED"},
		{"A", "notcube.internal.", "SERVFAIL"},
	} {
		for _, network := range []string{"udp", "tcp"} {
			if got := describe(query(t, network, c[1], dns.StringToType[c[0]])); got != c[2] {
				t.Errorf("%s %s over %s: got %s, want %s", c[0], c[1], network, got, c[2])
			}
		}
	}
}
