//go:build integration

package e2e

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cube/agent/join"
	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/test/tier"
	"cube/internal/test/waittest"
)

func joinerFor(c *identity.Credentials) *join.Joiner {
	return &join.Joiner{Credentials: c, Name: "new", Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}}
}

func useInvitation(t *testing.T, c *identity.Credentials, i identity.Invitation) error {
	return joinerFor(c).WithInvitation(t.Context(), []string{tokenServer + ":5556"}, i)
}

func (c tokenCluster) invite(t *testing.T, role api.Role) identity.Invitation {
	t.Helper()
	created, err := c.up().InviteMachines(t.Context(), api.NodeInvitationRequest{Role: role}, api.WriteMeta{})
	if err != nil {
		t.Fatal(err)
	}
	invitation, err := identity.ParseInvitation(created.Invitation)
	if err != nil {
		t.Fatal(err)
	}
	return invitation
}

// askToJoin sends a join request with a new key, from the given address.
func askToJoin(ctx context.Context, from string, r model.JoinRequest) error {
	key, err := identity.New(r.Role, r.ID)
	if err != nil {
		return err
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	raw, err := dialer.DialContext(ctx, "tcp", tokenServer+":5556")
	if err != nil {
		return err
	}
	defer raw.Close()
	raw.SetDeadline(time.Now().Add(patience))
	conn, err := key.Connect(ctx, raw, identity.ProtocolJoin, anyPeer)
	if err != nil {
		return err
	}
	var answer model.JoinAnswer
	if err := errors.Join(json.NewEncoder(conn).Encode(r), json.NewDecoder(conn).Decode(&answer)); err != nil {
		return err
	}
	if answer.Error != nil {
		return answer.Error
	}
	return nil
}

func (c tokenCluster) invitations(t *testing.T) {
	once, results := c.invite(t, api.RoleClient), make(chan api.Code)
	for _, key := range []*identity.Credentials{newKey(t, api.RoleClient), newKey(t, api.RoleClient)} {
		go func() { results <- api.CodeOf(useInvitation(t, key, once)) }()
	}
	if got := <-results + <-results; got != api.CodeForbidden {
		t.Errorf("two machines used one invitation: got the errors %q, want exactly one refusal", got)
	}
	refused := func(code api.Code, key *identity.Credentials, i identity.Invitation) {
		t.Helper()
		c.refused(t, code, "machine.join", "", func() error { return useInvitation(t, key, i) })
	}
	valid := c.invite(t, api.RoleClient)
	refused(api.CodeForbidden, newKey(t, api.RoleServer), valid)
	sameID, err := identity.New(api.RoleClient, stealKey(t, c.clients[0], api.RoleClient).Self().ID)
	if err != nil {
		t.Fatal(err)
	}
	refused(api.CodeConflict, sameID, valid)
	if _, err := c.up().RevokeNodeInvitation(t.Context(), valid.Hash(), api.WriteMeta{}); err != nil {
		t.Fatal(err)
	}
	refused(api.CodeForbidden, newKey(t, api.RoleClient), valid)

	before := c.denied(t, "machine.join", "")
	var guesses sync.WaitGroup
	const count = 2*identity.FreeFailures + 1 // the failure count may reset partway through
	start := time.Now()
	for range count {
		key := newKey(t, api.RoleClient)
		guesses.Go(func() {
			wantCode(t, "a guess", useInvitation(t, key, identity.NewInvitation(once.Pin)), api.CodeForbidden)
		})
	}
	guesses.Wait()
	if took, audited := time.Since(start), c.denied(t, "machine.join", "")-before; took < identity.FailureDelay ||
		audited != count {
		t.Errorf("%d guesses took %s, and %d were audited", count, took, audited)
	}
}

// interceptedJoin puts an attacker between a new machine and the server.
func (c tokenCluster) interceptedJoin(t *testing.T) {
	const address = "127.0.131.3:5556"
	fake := inOtherCluster(t, newKey(t, api.RoleServer))
	l, err := tls.Listen("tcp", address, fake.ServerTLS(identity.ProtocolJoin))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var latest atomic.Pointer[model.JoinRequest]
	var pretend atomic.Bool
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			var r model.JoinRequest
			var answer model.JoinAnswer
			if json.NewDecoder(conn).Decode(&r) == nil {
				latest.Store(&r)
			}
			if pretend.Load() {
				answer = model.JoinAnswer{Credentials: &model.MemberCredentials{}, Receipt: r.Ticket}
			}
			json.NewEncoder(conn).Encode(answer)
			conn.Close()
		}
	}()
	var code string
	victim := joinerFor(newKey(t, api.RoleClient))
	victim.ShowCode = func(shown string) { code = shown }
	victim.LocalInvitation = func(context.Context, string, api.Role) (*identity.Invitation, error) { return nil, nil }
	if err := victim.Join(t.Context(), []string{address}); !errors.Is(err, join.ErrWaiting) {
		t.Fatal(err)
	}

	// The attacker passes the request on with its own key, and the user enters the code on the real server.
	wantCode(t, "the attacker's request", askToJoin(t.Context(), "127.0.131.3", *latest.Load()), "")
	cli(t, nil, nil, "node", "accept", "-address", tokenServer, code).
		complains(t, "no pending machine matches this code")

	// The attacker accepts the machine without knowing its code.
	pretend.Store(true)
	wantCode(t, "a false acceptance", victim.Join(t.Context(), []string{address}), api.CodeForbidden)

	// An invitation pins the real root CA, so its secret is never sent to the attacker.
	err = victim.WithInvitation(t.Context(), []string{address}, c.invite(t, api.RoleClient))
	wantCode(t, "an invitation", err, api.CodeForbidden)
	if victim.Credentials.Joined() || latest.Load().Invitation != "" {
		t.Errorf("the machine has joined the attacker, or sent it an invitation: %+v", latest.Load())
	}
}

// liveHeap returns the server's memory in use after a garbage collection.
func (c tokenCluster) liveHeap(t *testing.T) int {
	profile := download(t, c.up(), "/debug/pprof/heap?debug=1&gc=1")
	size, err := strconv.Atoi(regexp.MustCompile(`# HeapAlloc = (\d+)`).FindStringSubmatch(profile)[1])
	if err != nil {
		t.Fatal(err)
	}
	return size
}

func (c tokenCluster) joinFlood(t *testing.T) {
	const from, senders, kept = "127.0.131.4", 4, 10
	count, before := tier.Size(2000, 10_000), c.liveHeap(t)
	var flood sync.WaitGroup
	var busy atomic.Int64
	for range senders {
		flood.Go(func() {
			for range count / senders {
				r := model.JoinRequest{ID: randomID(), Role: api.RoleClient, Name: "flood", Ticket: make([]byte, 32)}
				if api.CodeOf(askToJoin(t.Context(), from, r)) == api.CodeBusy {
					busy.Add(1)
				}
			}
		})
	}
	flood.Wait()
	// Pending requests expire after 30 seconds, so a few more get through on a slow machine.
	if int(busy.Load()) < count*9/10 || c.denied(t, "machine.join", "too many machines") != int(busy.Load()) {
		t.Errorf("%d of %d were refused, %d audited", busy.Load(), count, c.denied(t, "machine.join", "too many"))
	}
	r := model.JoinRequest{ID: randomID(), Role: api.RoleClient, Name: "honest", Ticket: make([]byte, 32)}
	wantCode(t, "a machine at another address", askToJoin(t.Context(), "127.0.131.5", r), "")
	waiting, _, err := c.up().WaitingMachines(t.Context(), api.Query{})
	byAddress := map[string]int{}
	for _, m := range waiting {
		byAddress[m.Address]++
	}
	if err != nil || byAddress[from] > kept || byAddress["127.0.131.5"] != 1 {
		t.Errorf("these machines are waiting: %v, %v", byAddress, err)
	}
	waittest.Eventually(c.t, "the server has kept less than 1 MB", 10*time.Second, func() error {
		if grown := c.liveHeap(t) - before; grown > 1<<20 {
			return fmt.Errorf("its heap has grown by %d bytes", grown)
		}
		return nil
	})
}

// unfinishedHandshakes opens more connections than the server keeps, and sends only the start of a TLS hello.
func (c tokenCluster) unfinishedHandshakes(t *testing.T) {
	invitation, audited := c.invite(t, api.RoleClient), c.denied(t, "machine.connect", "TLS handshake failed")
	conns := make([]net.Conn, 10_000)
	for i := range conns {
		conns[i] = dialTCP(t, tokenServer+":5556")
		io.WriteString(conns[i], "\x16\x03\x01\x02\x00\x01") // the server may have closed it already
	}
	opened := time.Now()
	wantCode(t, "a new member", useInvitation(t, newKey(t, api.RoleClient), invitation), "")
	measured(t, "time for a new member to join", time.Since(opened), 400*time.Millisecond)
	for _, conn := range conns {
		conn.SetDeadline(opened.Add(patience))
		if _, err := io.Copy(io.Discard, conn); os.IsTimeout(err) {
			t.Fatal("a connection was never closed")
		}
	}
	measured(t, "time until all were closed", time.Since(opened), 5*time.Second)
	if c.denied(t, "machine.connect", "TLS handshake failed") == audited {
		t.Error("the connections were not audited")
	}
}
