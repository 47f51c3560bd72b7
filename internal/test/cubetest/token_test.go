package cubetest

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/agent/httpapi"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
	"cube/internal/protocol/identity"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

func (c *Cluster) withToken(a *Agent, secret string) *rest.Client {
	return rest.NewTransportClient(bearer{c, a.IP + ":5555", secret})
}

func (c *Cluster) issued(token *api.IssuedToken, err error) string {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
	return token.Secret
}

func (c *Cluster) serviceToken(name string, lifetime time.Duration) string {
	return c.issued(c.Up().CreateToken(c.t.Context(), api.TokenRequest{Name: name, Role: api.RoleAdmin, For: lifetime},
		api.WriteMeta{}))
}

func (c *Cluster) userInvitation(name string) string {
	return c.issued(c.Up().InviteUser(c.t.Context(), api.TokenRequest{Name: name, Role: api.RoleAdmin},
		api.WriteMeta{}))
}

func (c *Cluster) revokeTokens(name string) {
	c.t.Helper()
	if _, err := c.Up().RevokeTokens(c.t.Context(), name, api.WriteMeta{}); err != nil {
		c.t.Fatal(err)
	}
}

func TestAttackInvalidTokens(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		s := c.Leader()
		valid := c.serviceToken("valid", 0)
		secrets := map[string]string{
			"none": "", "garbage": "x", "one byte off": valid[:40] + "u" + valid[41:],
			"hash":    identity.HashToken(valid),
			"expired": c.serviceToken("expired", time.Second), "revoked": c.serviceToken("revoked", 0),
			"invitation": c.userInvitation("alice"),
		}
		c.revokeTokens("revoked")
		time.Sleep(time.Second)
		want := httptest.NewRecorder()
		httpio.WriteError(want, api.AuthenticationRequired())
		delayed := 0
		for _, route := range append(httpapi.Routes(), httpapi.RouteProfiles) {
			method, path, _ := strings.Cut(route.Pattern, " ")
			for name, secret := range secrets {
				if route.Public || (name == "none" && path == "/v1/health") ||
					(name == "invitation" && path == "/v1/access/login") {
					continue
				}
				r, _ := http.NewRequest(method, "http://cube"+path, nil)
				start := time.Now()
				resp, err := bearer{c, s.IP + ":5556", secret}.RoundTrip(r)
				if err != nil {
					t.Fatal(err)
				}
				body, _ := io.ReadAll(resp.Body)
				resp.Body.Close()
				if resp.StatusCode != 401 || string(body) != want.Body.String() {
					t.Errorf("%s with %s: %d %s", route.Pattern, name, resp.StatusCode, body)
				}
				if time.Since(start) >= time.Second {
					delayed++
				}
			}
		}
		start := time.Now()
		if _, err := c.withToken(s, valid).WhoAmI(t.Context()); err != nil || time.Since(start) >= time.Second {
			t.Errorf("valid token: %v after %s", err, time.Since(start))
		}
		c.audited("authenticate", "invalid token")
		c.audited("authenticate", "no credentials")
		if delayed < 100 {
			t.Errorf("only %d guesses were delayed", delayed)
		}
	})
}

// TestTokenChangesApplyImmediately uses each token before the followers have applied the latest change to it.
func TestTokenChangesApplyImmediately(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 1)
		c.NodesReady(1, time.Minute)
		for _, a := range c.agents() {
			client := c.withToken(a, c.serviceToken("ci", 0))
			if who, err := client.WhoAmI(t.Context()); err != nil || who.Name != "token:ci" || who.Owner {
				t.Fatalf("through %s: %+v, %v", a.Name, who, err)
			}
			c.Eventually("node metrics", time.Minute, func(ctx context.Context) error {
				body, err := client.Download(ctx, "/v1/metrics?node=n1")
				if err != nil {
					return err
				}
				return body.Close()
			})
			c.revokeTokens("ci")
			if _, err := client.WhoAmI(t.Context()); api.CodeOf(err) != api.CodeUnauthenticated {
				t.Errorf("through %s after the revocation: %v", a.Name, err)
			}
		}
	})
}

func TestAttackLoginTwiceAndKeepStreaming(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 1)
		c.NodesReady(1, time.Minute)
		invitation := c.userInvitation("alice")
		logins := make(chan string, len(c.Servers))
		var wg sync.WaitGroup
		for _, s := range c.Servers {
			wg.Go(func() {
				if token, err := c.withToken(s, invitation).Login(t.Context(), api.WriteMeta{}); err == nil {
					logins <- token.Secret
				}
			})
		}
		wg.Wait()
		if len(logins) != 1 {
			t.Fatalf("%d logins with one invitation", len(logins))
		}
		token := <-logins
		start := time.Now()
		for _, a := range c.agents() {
			wg.Go(func() {
				_, _, err := c.withToken(a, token).ListJobs(t.Context(), api.Query{Index: 1 << 60, Wait: time.Minute})
				if took := time.Since(start); err == nil || took < 10*time.Second || took > 15*time.Second {
					t.Errorf("the request through %s ended after %s: %v", a.Name, took, err)
				}
			})
		}
		time.Sleep(10 * time.Second)
		c.revokeTokens("alice")
		wg.Wait()
	})
}

func TestAttackRestoreRevokedToken(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		s := c.Leader()
		revoked, used := c.serviceToken("old", 0), c.userInvitation("alice")
		body, err := s.API().SaveSnapshot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		saved, _ := io.ReadAll(body)
		body.Close()
		c.revokeTokens("old")
		alice := c.withToken(s, c.issued(c.withToken(s, used).Login(t.Context(), api.WriteMeta{})))
		err = alice.RestoreSnapshot(t.Context(), bytes.NewReader(saved), api.RestoreOptions{}, api.WriteMeta{})
		WantWords(t, err, "this cluster is in use")
		if tokens, _, err := alice.ListTokens(t.Context(), api.Query{}); err != nil || len(tokens) != 1 {
			t.Errorf("%+v, %v", tokens, err)
		}
		for _, secret := range []string{revoked, used} {
			_, err := c.withToken(s, secret).Login(t.Context(), api.WriteMeta{})
			if api.CodeOf(err) != api.CodeUnauthenticated {
				t.Errorf("got %v", err)
			}
		}
	})
}

func TestAttackTokenOutlivesItsCreator(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		temporary := c.withToken(c.Leader(), c.serviceToken("temporary", time.Hour))
		c.userInvitation("alice")
		_, err := temporary.InviteUser(t.Context(), api.TokenRequest{Name: "alice"}, api.WriteMeta{})
		if api.CodeOf(err) != api.CodeForbidden {
			t.Errorf("invitation for a permanent administrator: %v", err)
		}
		_, err = temporary.CreateToken(t.Context(), api.TokenRequest{Name: "x", Role: api.RoleAdmin}, api.WriteMeta{})
		if api.CodeOf(err) != api.CodeForbidden {
			t.Errorf("token with a longer lifetime: %v", err)
		}
		_, err = temporary.Login(t.Context(), api.WriteMeta{})
		if api.CodeOf(err) != api.CodeInvalid {
			t.Errorf("login with a token: %v", err)
		}
	})
}

func TestAttackRevokedTokenOnIsolatedServer(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		c.Leader()
		isolated := c.Servers[2]
		thief := c.withToken(isolated, c.serviceToken("stolen", 0))
		read := func(who string, client *rest.Client, want api.Code) {
			t.Helper()
			if _, _, err := client.ListJobs(t.Context(), api.Query{Stale: true}); api.CodeOf(err) != want {
				t.Errorf("%s: got %v, want code %q", who, err, want)
			}
		}
		read("before the outage", thief, "")
		for _, other := range c.Servers[:2] {
			c.Net.Cut(isolated.IP, other.IP)
			c.Net.Cut(other.IP, isolated.IP)
		}
		time.Sleep(time.Minute)
		_, err := c.Servers[0].API().RevokeTokens(t.Context(), "stolen", api.WriteMeta{})
		isolated.check(err)
		read("early in the outage", thief, "")
		time.Sleep(15 * time.Minute)
		read("late in the outage", thief, api.CodeNoLeader)
		read("root", isolated.API(), "")
		c.Net.Heal()
		time.Sleep(time.Minute)
		read("after the outage", thief, api.CodeUnauthenticated)
	})
}

// TestAttackTokenTiming checks that every rejection involves the same round trips and delays, regardless of what is
// wrong with the token. Virtual time doesn't include CPU time, but the CPU time only depends on the token's hash.
func TestAttackTokenTiming(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		c.Leader()
		valid := c.serviceToken("valid", 0)
		secrets := map[string]string{"one byte off": valid[:40] + "u" + valid[41:],
			"expired": c.serviceToken("expired", time.Second), "revoked": c.serviceToken("revoked", 0)}
		c.revokeTokens("revoked")
		const latency = 5 * time.Millisecond
		c.Net.SetLatency(latency, 0)
		time.Sleep(time.Minute)
		for _, s := range c.Servers {
			measure := func(secret string) time.Duration {
				start := time.Now()
				if _, err := c.withToken(s, secret).WhoAmI(t.Context()); api.CodeOf(err) != api.CodeUnauthenticated {
					t.Fatalf("got %v", err)
				}
				return time.Since(start)
			}
			measure("opens the connection to the leader")
			want := measure("garbage")
			for name, secret := range secrets {
				if got := measure(secret); (got - want).Abs() >= latency {
					t.Errorf("%s on %s took %s, but garbage took %s", name, s.Name, got, want)
				}
			}
		}
	})
}
