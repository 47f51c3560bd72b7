package server

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

func TestTunnelPeers(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := leaderOf(c.start(1, "s1", t.TempDir(), nil))
		key := func(i int) string { return base64.StdEncoding.EncodeToString([]byte{byte(i), 31: 0}) }
		follower := c.node(1)
		follower.connect(m)
		defer follower.disconnect()
		request := &rpc.PeersRequest{Node: follower.row.ID}
		register := func(i int, key string) error {
			n := c.node(i)
			n.row.Tunnel = api.NodeTunnel{PublicKey: key, Port: api.DefaultTunnelPort}
			n.connect(m)
			defer n.disconnect()
			answer, err := n.dispatcher().Register(t.Context(), &rpc.Registration{Node: &n.row})
			if err == nil {
				request.Epoch, request.Index = answer.Epoch, answer.Index
			}
			return err
		}
		peers := map[netip.Addr]rpc.TunnelPeer{}
		expect := func(cause error, want string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			got := "nothing"
			if u, err := follower.dispatcher().TunnelPeers(ctx, request); err == nil {
				sent := map[netip.Addr]rpc.TunnelPeer{}
				u.Peers.ApplyTo(sent)
				u.Peers.ApplyTo(peers)
				request.Version = u.Version
				got = fmt.Sprintf("%d of %d, full: %t", len(sent), len(peers), u.Full)
			}
			if cause != nil || got != want {
				t.Fatalf("got %s (%v), want %s", got, cause, want)
			}
		}
		expect(errors.Join(register(2, key(2)), register(3, key(3))), "2 of 2, full: true")
		expect(register(4, key(4)), "1 of 3, full: false")
		expect(register(4, key(4)), "nothing")
		expect(register(4, key(9)), "1 of 3, full: false")
		for bad, want := range map[string]string{key(2): "belongs to node", key(0): "32 bytes", "eA==": "32 bytes",
			strings.Replace(key(2), "A=", "B=", 1): "32 bytes"} {
			if err := register(4, bad); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("key %s: got %v", bad, err)
			}
		}
		_, err := m.Apply(&fsm.RevokeMember{ID: c.node(3).row.ID}, replica.Origin{})
		expect(err, "0 of 2, full: false")
	})
}

func TestBlockedTunnelShowsInTheJobList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		m := leaderOf(c.start(1, "s1", t.TempDir(), nil))
		join := func(i int, silent string) (*node, netip.Addr) {
			n := c.node(i)
			n.row.Tunnel = api.NodeTunnel{PublicKey: base64.StdEncoding.EncodeToString([]byte{byte(i), 31: 0}), Port: 1}
			n.row.Attributes[api.AttributeSilentPeers] = silent
			n.connect(m)
			return n, n.register(m).Network.Address
		}
		expect := func(want string) {
			t.Helper()
			time.Sleep(2 * time.Second)
			jobs, _, err := m.ListJobs(asOwner(), api.Query{})
			if err != nil || !strings.Contains(fmt.Sprint(jobs[0].Refusal), want) {
				t.Fatalf("got %v, %v, want %q", jobs, err, want)
			}
		}
		callee, address := join(1, "")
		_, err := m.RegisterJobs(asOwner(), taskWith("web", "x", `port "p" { to = 80 }`), api.WriteMeta{})
		if err != nil {
			t.Fatal(err)
		}
		expect("<nil>")
		callee.run(m, callee.poll().Assignments)
		caller, _ := join(2, address.String())
		defer caller.disconnect()
		expect("web runs on node-1, but node-2 can't reach node-1")
		callee.disconnect()
		expect("<nil>")
	})
}
