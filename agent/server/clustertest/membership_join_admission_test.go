package clustertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/agent/join"
	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// applicant returns a machine that is not a member. The codes that it shows are stored in code.
func applicant(t *testing.T, c *cubetest.Cluster, n int, role api.Role, code *string) *join.Joiner {
	credentials, err := identity.New(role, fmt.Sprintf("%032x", n))
	if err != nil {
		t.Fatal(err)
	}
	return &join.Joiner{Credentials: credentials, Name: "new", Dial: c.Net.Host(cubetest.IP(200)).Dial,
		LocalInvitation: func(context.Context, string, api.Role) (*identity.Invitation, error) { return nil, nil },
		ShowCode:        func(text string) { *code = text }}
}

func TestAttackInvitations(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		time.Sleep(time.Second) // the followers get their certificates
		invite := func() identity.Invitation {
			created, err := leader.Membership.InviteMachines(cubetest.AsOwner(),
				api.NodeInvitationRequest{For: time.Minute},
				api.WriteMeta{})
			cubetest.WantCode(t, err, "")
			i, _ := identity.ParseInvitation(created.Invitation)
			return i
		}
		use := func(n int, role api.Role, i identity.Invitation) error {
			return applicant(t, c, n, role, nil).WithInvitation(t.Context(), []string{servers[n%3].Config.Advertise}, i)
		}
		once, results := invite(), make(chan api.Code)
		for n := range 2 {
			go func() { results <- api.CodeOf(use(n, api.RoleClient, once)) }()
		}
		if got := <-results + <-results; got != api.CodeForbidden {
			t.Errorf("two machines used one invitation: got the errors %q, want exactly one refusal", got)
		}

		cubetest.WantCode(t, use(3, api.RoleClient, invite()), "")
		cubetest.WantCode(t, use(3, api.RoleClient, invite()), api.CodeConflict) // the same ID with another key
		cubetest.WantCode(t, use(4, api.RoleServer, invite()), api.CodeForbidden)

		revoked, expired, wrongPin := invite(), invite(), invite()
		_, err := leader.Membership.RevokeNodeInvitation(cubetest.AsOwner(), revoked.Hash()[:8], api.WriteMeta{})
		cubetest.WantCode(t, err, "")
		cubetest.WantCode(t, use(5, api.RoleClient, revoked), api.CodeForbidden)
		wrongPin.Pin = wrongPin.Secret
		cubetest.WantCode(t, use(5, api.RoleClient, wrongPin), api.CodeForbidden)
		if leader.Snapshot().NodeInvitation(wrongPin.Hash()) == nil {
			t.Error("the secret was sent to a server with the wrong root")
		}
		time.Sleep(2 * time.Minute)
		cubetest.WantCode(t, use(5, api.RoleClient, expired), api.CodeForbidden)

		index, start := leader.Snapshot().Index(), time.Now()
		for range identity.FreeFailures + 5 {
			cubetest.WantCode(t, use(6, api.RoleClient, identity.NewInvitation(once.Pin)), api.CodeForbidden)
		}
		if took := time.Since(start); took < 5*identity.FailureDelay || leader.Snapshot().Index() != index {
			t.Errorf("guesses took only %s, or were written to the log", took)
		}
		page, err := servers[0].Audit.Refusals(cubetest.AsOwner(), &api.AuditQuery{Action: "machine.join", Limit: 100})
		if err != nil || !slices.ContainsFunc(page.Entries, func(e api.AuditEntry) bool {
			return e.From == cubetest.IP(200) && e.Count >= identity.FreeFailures
		}) {
			t.Errorf("the audit log doesn't count the guesses: %+v, %v", page, err)
		}
	})
}

func TestAttackCodes(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1"))
		var code string
		j := applicant(t, c, 1, api.RoleServer, &code)
		ask := func(want error) {
			t.Helper()
			if err := j.Join(t.Context(), []string{m.Config.Advertise}); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
		}
		accept := func(code string, role api.Role) error {
			_, err := m.Membership.AcceptMachine(cubetest.AsOwner(), api.AcceptRequest{Code: code, Role: role},
				api.WriteMeta{})
			return err
		}
		ask(join.ErrWaiting)
		old := code
		time.Sleep(11 * time.Minute)
		ask(join.ErrWaiting)
		cubetest.WantCode(t, accept(old, api.RoleServer), api.CodeNotFound)
		cubetest.WantCode(t, accept("k7fd-29qa-xtmw", api.RoleServer), api.CodeNotFound)
		cubetest.WantCode(t, accept("new", api.RoleServer), api.CodeInvalid)
		cubetest.WantCode(t, accept(code, api.RoleClient), api.CodeConflict)
		_, err := m.Membership.RotateRoot(cubetest.AsOwner(), api.WriteMeta{})
		cubetest.WantCode(t, err, "")
		ask(join.ErrWaiting) // notices the new root
		ask(join.ErrWaiting) // shows a code for it
		cubetest.WantCode(t, accept(strings.ToUpper(code), api.RoleServer), "")
		ask(nil)
		cubetest.WantCode(t, j.Credentials.VerifyServer(m.Config.Credentials.Self()), "")
	})
}

// answersJoin lets j ask to join at a port that has m's certificate, but gives any answer that the test likes. It
// returns the last request, and the result that j got.
func answersJoin(m *cubetest.Server, j *join.Joiner, answer *model.JoinAnswer) (a *model.Applicant, err error) {
	t := m.T
	listener, err := m.Cluster.Net.Host(m.IP).Listen(m.IP + ":6666")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for raw, err := listener.Accept(); err == nil; raw, err = listener.Accept() {
			if conn, err := identity.NewAcceptor(m.Config.Credentials).Accept(t.Context(), raw); err == nil {
				a = &model.Applicant{PublicKey: conn.Peer.PublicKey}
				json.NewDecoder(conn).Decode(&a.JoinRequest)
				json.NewEncoder(conn).Encode(answer)
			}
			raw.Close()
		}
	})
	err = j.Join(t.Context(), []string{listener.Addr().String()})
	listener.Close()
	serving.Wait()
	if a == nil || a.Ticket == nil {
		t.Fatalf("the machine sent no ticket: %v", err)
	}
	return a, err
}

// TestAttackImpostor lets a new machine talk to an attacker's server instead of the real one.
func TestAttackImpostor(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		real := cubetest.LeaderOf(c.StartServer(1, "real"))
		fake := cubetest.LeaderOf(c.StartServer(2, "fake"))
		var code string
		j := applicant(t, c, 1, api.RoleClient, &code)
		stolen, _ := answersJoin(fake, j, &model.JoinAnswer{})

		// The attacker passes the request on, and the user enters the code on the real server.
		_, err := real.Membership.Admit(t.Context(), stolen)
		cubetest.WantCode(t, err, "")
		_, err = real.Membership.AcceptMachine(cubetest.AsOwner(), api.AcceptRequest{Code: code}, api.WriteMeta{})
		cubetest.WantCode(t, err, api.CodeNotFound)

		// The attacker accepts the machine without knowing its code.
		sponsored := *stolen
		sponsored.Sponsor = "fake"
		forged, err := fake.Membership.Admit(t.Context(), &sponsored)
		if err != nil {
			t.Fatal(err)
		}
		forged.Receipt = stolen.Ticket
		_, err = answersJoin(fake, j, forged)
		cubetest.WantCode(t, err, api.CodeForbidden)
		if j.Credentials.Joined() {
			t.Error("the machine joined the impostor")
		}

		j = applicant(t, c, 2, api.RoleClient, &code)
		for _, m := range []*cubetest.Server{real, fake, fake, real, real, fake} {
			err = j.Join(t.Context(), []string{m.Config.Advertise})
		}
		cubetest.WantCode(t, err, api.CodeForbidden)
	})
}

func TestEdgePermissionIsGrantedOnAccept(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1"))
		time.Sleep(time.Second) // the server gets its certificate
		for n, asks := range []bool{true, false} {
			var code string
			j, servers := applicant(t, c, n, api.RoleClient, &code), []string{m.Config.Advertise}
			j.Edge = asks
			if err := j.Join(t.Context(), servers); !errors.Is(err, join.ErrWaiting) {
				t.Fatal(err)
			}
			shown, err := m.Membership.AcceptMachine(cubetest.AsOwner(), api.AcceptRequest{Code: code}, api.WriteMeta{})
			j.Edge = true // asking afterward must have no effect
			if err := errors.Join(err, j.Join(t.Context(), servers)); err != nil {
				t.Fatal(err)
			}
			if allowed := m.Snapshot().EdgeAllowed(shown.ID); shown.Edge != asks || allowed != asks {
				t.Errorf("asked %v, but shown as %v and stored as %v", asks, shown.Edge, allowed)
			}
		}
	})
}
