//go:build integration

package vip

import (
	"errors"
	"net/netip"
	"syscall"
	"testing"

	"cube/api"
	"cube/client/driver"
	"cube/client/network/edge/table"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/netnstest"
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
	other := NewBlock(netip.MustParsePrefix("10.82.4.0/22"), api.Network{})
	check(t, n.lan.Do(func() error {
		return other.Install(r, []driver.Member{{Key: driver.Key{Allocation: owner}, Hosts: []netip.Addr{r.LAN},
			Ports: []driver.HostPort{{Number: 20002}}}})
	}))
	call := func(e model.Endpoint) error {
		e.Address = r.LAN
		e.Ports = []uint16{20002}
		entries := table.New(false)
		entries.IPOptions = RecipientOption
		entries.Apply(&rpc.RoutingUpdate{Services: []*model.Service{{Name: "db", Version: 1,
			Ports:     []api.ServicePort{{Label: "sql"}},
			Endpoints: []model.Endpoint{e}}}})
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
	if err := call(model.Endpoint{ID: previous}); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a call for the port's previous owner: got %v, want a refusal", err)
	}
	check(t, call(model.Endpoint{ID: owner}))

	other.Close()
	saved := t.TempDir() + "/rules"
	n.sh(n.lan, "(echo flush ruleset; nft list ruleset) >"+saved+"; nft -f "+saved)
	check(t, call(model.Endpoint{ID: owner}))

	// Some clouds drop packets with options.
	n.sh(n.lan, `nft 'add table ip router; add chain ip router in { type filter hook prerouting priority -300; }
		add rule ip router in ip hdrlength gt 5 drop'`)
	if call(model.Endpoint{ID: previous}) == nil {
		t.Error("a call reached the port's next owner")
	}
	check(t, call(model.Endpoint{ID: owner, Unprotected: true}))
}
