package clustertest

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

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestTunnelPeers(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1"))
		key := func(i int) string { return base64.StdEncoding.EncodeToString([]byte{byte(i), 31: 0}) }
		follower := c.FakeNode(1)
		follower.Connect(m)
		defer follower.Disconnect()
		request := &rpc.PeersRequest{Node: follower.Row.ID}
		register := func(i int, key string) error {
			n := c.FakeNode(i)
			n.Row.Tunnel = api.NodeTunnel{PublicKey: key, Port: api.DefaultTunnelPort}
			n.Connect(m)
			defer n.Disconnect()
			answer, err := n.Dispatcher().Register(t.Context(), &rpc.Registration{Node: &n.Row})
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
			if u, err := follower.Dispatcher().TunnelPeers(ctx, request); err == nil {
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
		_, err := m.Replica.Apply(&fsm.RevokeMember{ID: c.FakeNode(3).Row.ID}, replica.Origin{})
		expect(err, "0 of 2, full: false")
	})
}

func TestBlockedTunnelShowsInTheJobList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1"))
		join := func(i int, silent string) (*cubetest.FakeNode, netip.Addr) {
			n := c.FakeNode(i)
			n.Row.Tunnel = api.NodeTunnel{PublicKey: base64.StdEncoding.EncodeToString([]byte{byte(i), 31: 0}), Port: 1}
			n.Row.Attributes[api.AttributeSilentPeers] = silent
			n.Connect(m)
			return n, n.Register(m).Network.Address
		}
		expect := func(want string) {
			t.Helper()
			time.Sleep(2 * time.Second)
			jobs, _, err := m.Jobs.ListJobs(cubetest.AsOwner(), api.Query{})
			if err != nil || !strings.Contains(fmt.Sprint(jobs[0].Refusal), want) {
				t.Fatalf("got %v, %v, want %q", jobs, err, want)
			}
		}
		callee, address := join(1, "")
		_, err := m.Jobs.RegisterJobs(cubetest.AsOwner(), cubetest.TaskWith("web", "x", `port "p" { to = 80 }`), api.WriteMeta{})
		if err != nil {
			t.Fatal(err)
		}
		expect("<nil>")
		callee.Run(m, callee.Poll().Assignments)
		caller, _ := join(2, address.String())
		defer caller.Disconnect()
		expect("web runs on node-1, but node-2 can't reach node-1")
		callee.Disconnect()
		expect("<nil>")
	})
}
