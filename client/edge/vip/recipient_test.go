//go:build integration

package vip

import (
	"errors"
	"net/netip"
	"syscall"
	"testing"

	"cube/api"
	"cube/client/driver"
	"cube/client/edge/table"
	"cube/internal/lib/model"
	"cube/internal/lib/rpc"
	"cube/internal/netnstest"
)

func TestOldEntriesFailWithoutATunnel(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	const previous, owner api.ID = 7, 8
	r := someRedirect()
	r.LAN = netip.MustParseAddr("10.0.0.1")
	n := newNode(t, "10.0.0.1", r)
	r.LAN = netip.MustParseAddr("10.0.0.2")
	other := NewBlock(netip.MustParsePrefix("198.18.4.0/22"), api.Network{})
	check(t, n.lan.Do(func() error {
		return other.Install(r, []driver.Member{{Key: driver.Key{Allocation: owner}, Hosts: []netip.Addr{r.LAN},
			Ports: []driver.HostPort{{Number: 20002}}}})
	}))
	newEdge := func() *table.IPOptions {
		return &table.IPOptions{Naming: RecipientOption, Direct: netip.Addr.IsLoopback}
	}
	call := func(options *table.IPOptions, id api.ID) error {
		entries := table.New(false)
		entries.IPOptions = options
		entries.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: "db", Version: 1,
			Ports:     []api.ServicePort{{Label: "sql"}},
			Endpoints: []model.Endpoint{{ID: id, Address: r.LAN, Ports: []uint16{20002}}}}}})
		service, err := entries.Lookup(t.Context(), "db")
		check(t, err)
		backend, err := service.Pick(t.Context(), table.Request{Port: "sql"})
		check(t, err)
		conn, err := backend.Dial(t.Context())
		if err == nil {
			conn.Close()
		}
		return err
	}
	drop := func(match string) {
		n.sh(n.lan, `nft 'add table ip router; add chain ip router in { type filter hook prerouting priority -300; }
			flush chain ip router in; add rule ip router in `+match+` drop'`)
	}

	edge := newEdge()
	drop("")
	if call(edge, previous) == nil {
		t.Fatal("the machine isn't down")
	}
	n.sh(n.lan, "nft delete table ip router")
	if err := call(edge, previous); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a call for the port's previous owner: got %v, want a refusal", err)
	}
	check(t, call(edge, owner))

	drop("ip hdrlength gt 5") // as some clouds do
	check(t, call(newEdge(), owner))
}
