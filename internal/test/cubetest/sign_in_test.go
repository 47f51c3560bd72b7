package cubetest

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/protocol/identity"
	"cube/internal/test/memnet"
)

func (c *Cluster) codeFor(caller *rest.Client) string {
	c.t.Helper()
	return c.issued(caller.CreateCode(c.t.Context(), api.CodeRequest{}, api.WriteMeta{}))
}

// signIn exchanges a code at the first server, and returns a client with the browser token.
func (c *Cluster) signIn(code string) *rest.Client {
	c.t.Helper()
	return c.withToken(c.Servers[0], c.issued(c.withToken(c.Servers[0], code).SignIn(c.t.Context(), api.WriteMeta{})))
}

func (c *Cluster) wantSignedIn(what string, browser *rest.Client, want bool) {
	c.t.Helper()
	_, err := browser.WhoAmI(c.t.Context())
	if (want && err != nil) || (!want && api.CodeOf(err) != api.CodeUnauthenticated) {
		c.t.Errorf("%s: got %v, but signed in should be %v", what, err, want)
	}
}

func TestBrowserActsAsItsCaller(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		c.Leader()
		s, ctx := c.Servers[1], t.Context()
		local, err := s.UserAPI().WhoAmI(ctx)
		s.check(err)
		_, err = s.UserAPI().CreateCode(ctx, api.CodeRequest{}, api.WriteMeta{})
		if api.CodeOf(err) != api.CodeForbidden {
			t.Errorf("a user without a role asked for a code: %v", err)
		}
		_, err = c.Up().GrantRole(ctx, api.GrantRequest{Who: local.Grantee(), Role: api.RoleViewer}, api.WriteMeta{})
		s.check(err)
		login := c.issued(c.withToken(s, c.userInvitation("alice")).Login(ctx, api.WriteMeta{}))
		for _, caller := range []*rest.Client{
			s.API(), s.UserAPI(), c.withToken(s, login), c.withToken(s, c.serviceToken("ci", 0)),
		} {
			want, err := caller.WhoAmI(ctx)
			s.check(err)
			typed := strings.ToUpper(strings.NewReplacer("-", " ", "0", "o").Replace(c.codeFor(caller)))
			browser := c.signIn(typed)
			got, err := browser.WhoAmI(ctx)
			s.check(err)
			if got.Name != want.Name || got.Subject != want.Subject || got.Grantee() != want.Grantee() ||
				got.Owner != want.Owner || len(got.Grants) != len(want.Grants) || !got.Browser {
				t.Errorf("the browser is %+v, want %+v", got, want)
			}
			_, err = browser.RegisterJobs(ctx, api.Submission{Source: `task "web" { image = "x" }`}, api.WriteMeta{})
			if viewer := want.Subject == local.Subject; viewer != (api.CodeOf(err) == api.CodeForbidden) {
				t.Errorf("%s submitted a job: %v", want.Name, err)
			}
			page, err := c.Up().AuditEntries(ctx, api.AuditQuery{Who: want.Name, Action: "job.submit"})
			if err != nil || len(page.Entries) != 1 || page.Entries[0].TokenID != got.TokenID {
				t.Errorf("audit log of %s: %+v, %v", want.Name, page, err)
			}
		}
	})
}

func TestAttackCodes(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		s, ctx := c.Leader(), t.Context()

		var wins atomic.Int32
		var attempts sync.WaitGroup
		used := c.codeFor(c.Up())
		for i := range 9 {
			attempts.Go(func() {
				meta := api.WriteMeta{RequestID: "same"}
				if _, err := c.withToken(c.Servers[i%3], used).SignIn(ctx, meta); err == nil {
					wins.Add(1)
				}
			})
		}
		attempts.Wait()
		if wins.Load() != 1 {
			t.Errorf("one code signed in %d browsers", wins.Load())
		}

		expired := c.codeFor(c.Up())
		time.Sleep(time.Minute + time.Second) // Wait for the per-minute failure count to reset.
		orphan := c.codeFor(c.withToken(s, c.serviceToken("gone", 0)))
		c.revokeTokens("gone")
		browser := c.issued(c.withToken(s, c.codeFor(c.Up())).SignIn(ctx, api.WriteMeta{}))
		valid := c.codeFor(c.Up())
		for name, secret := range map[string]string{
			"used": used, "expired": expired, "of a revoked token": orphan, "guessed": identity.NewSignInCode(),
			"empty": "", "hash": identity.HashSignInCode(valid), "prefix": valid[:14], "browser token": browser,
			"service token": c.serviceToken("ci", 0), "invitation": c.userInvitation("alice"),
		} {
			_, err := c.withToken(s, secret).SignIn(ctx, api.WriteMeta{})
			if api.CodeOf(err) != api.CodeUnauthenticated {
				t.Errorf("%s: got %v", name, err)
			}
		}
		for _, form := range []string{valid, strings.ReplaceAll(valid, "-", "")} {
			c.wantSignedIn("a code as a token", c.withToken(s, form), false)
			if _, err := c.withToken(s, form).Login(ctx, api.WriteMeta{}); api.CodeOf(err) != api.CodeUnauthenticated {
				t.Errorf("a code as an invitation: %v", err)
			}
		}
		start := time.Now()
		_, err := c.withToken(s, identity.NewSignInCode()).SignIn(ctx, api.WriteMeta{})
		if err == nil || time.Since(start) < identity.FailureDelay {
			t.Errorf("yet another guess: %v after %s", err, time.Since(start))
		}
		c.wantSignedIn("the valid code", c.signIn(valid), true)
		if _, err := c.Up().CreateCode(ctx, api.CodeRequest{For: time.Hour}, api.WriteMeta{}); err == nil {
			t.Error("a code can last an hour")
		}
	})
}

// TestAttackBrowserEscalation tries to exchange root's browser token for a longer-lived credential.
func TestAttackBrowserEscalation(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		c.Leader()
		token := c.issued(c.withToken(c.Servers[0], c.codeFor(c.Up())).SignIn(t.Context(), api.WriteMeta{}))
		for _, s := range c.Servers { // Followers have to tell the leader that the caller is a browser.
			for _, request := range []string{
				"POST /v1/access/codes", "POST /v1/access/tokens", "POST /v1/access/invitations",
				"POST /v1/access/grants", "POST /v1/trust/invitations", "POST /v1/trust/accept",
				"POST /v1/nodes/n1/edge", "GET /v1/trust/recovery-key", "GET /v1/operator/snapshot",
				"PUT /v1/operator/snapshot", "POST /v1/operator/settings", "GET /debug/pprof/heap",
				"GET /v1/access/why?who=alice&capability=read", "POST /v1/access/grants/revoke",
				"POST /v1/operator/backups", "POST /v1/operator/backups/x/restore",
			} {
				method, path, _ := strings.Cut(request, " ")
				r, _ := http.NewRequest(method, "http://cube"+path, strings.NewReader("{}"))
				resp, err := bearer{c, s.IP + ":5556", token}.RoundTrip(r)
				s.check(err)
				resp.Body.Close()
				if resp.StatusCode != http.StatusForbidden {
					t.Errorf("%s: got %s", request, resp.Status)
				}
			}
			if _, err := c.withToken(s, token).Login(t.Context(), api.WriteMeta{}); api.CodeOf(err) != api.CodeInvalid {
				t.Errorf("login: got %v", err)
			}
		}
	})
}

func TestBrowserTokensEnd(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		c.Leader()
		s, ctx := c.Servers[0], t.Context()
		ends := func(what string, caller *rest.Client, end func(browser *rest.Client) error) {
			t.Helper()
			browser := c.signIn(c.codeFor(caller))
			c.wantSignedIn("before "+what, browser, true)
			s.check(end(browser))
			c.wantSignedIn("after "+what, browser, false)
		}
		alice := c.withToken(s, c.issued(c.withToken(s, c.userInvitation("alice")).Login(ctx, api.WriteMeta{})))
		ends("signing out", alice, func(browser *rest.Client) error { return browser.Logout(ctx, api.WriteMeta{}) })
		ends("revoking it", alice, func(browser *rest.Client) error {
			me, _ := browser.WhoAmI(ctx)
			_, err := c.Up().RevokeTokens(ctx, me.TokenID, api.WriteMeta{})
			return err
		})
		ends("logging out", alice, func(*rest.Client) error { return alice.Logout(ctx, api.WriteMeta{}) })
		ends("its parent's expiry", c.withToken(s, c.serviceToken("brief", time.Minute)), func(*rest.Client) error {
			time.Sleep(time.Minute)
			return nil
		})
		_, err := c.Up().ApplySettings(ctx,
			api.SettingsRequest{Settings: api.Settings{UI: api.UIHost{Host: "old.test"}}}, api.WriteMeta{})
		s.check(err)
		ends("changing the UI's host", s.API(), func(*rest.Client) error {
			_, err := c.Up().ApplySettings(ctx,
				api.SettingsRequest{Settings: api.Settings{UI: api.UIHost{Host: "new.test"}}}, api.WriteMeta{})
			return err
		})
		removed := c.Servers[2]
		browser := c.signIn(c.codeFor(removed.API()))
		id := removed.ServerID()
		removed.Crash()
		c.Leader()
		c.wantSignedIn("while its server is down", browser, true)
		time.Sleep(time.Minute)
		s.check(s.API().RemovePeer(ctx, id, api.ServerRemoval{}, api.WriteMeta{}))
		time.Sleep(10 * time.Second)
		c.wantSignedIn("after removing its server", browser, false)
	})
}

func TestCodeForColleague(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		s, ctx := c.Leader(), t.Context()
		request := api.TokenRequest{Name: "bob", Role: api.RoleViewer, Namespace: "shop", Browser: true}
		code := c.issued(c.Up().InviteUser(ctx, request, api.WriteMeta{}))
		if grants, _, err := c.Up().ListGrants(ctx, api.Query{}); err != nil || len(grants) != 0 {
			t.Errorf("grants before the code is used: %v, %v", grants, err)
		}
		browser := c.signIn(code)
		me, err := browser.WhoAmI(ctx)
		if err != nil || me.Name != "bob" || me.Owner || len(me.Grants) != 1 || me.Grants[0].Namespace != "shop" {
			t.Errorf("got %+v, %v", me, err)
		}
		tokens, _, err := c.Up().ListTokens(ctx, api.Query{})
		if err != nil || len(tokens) != 1 || tokens[0].Kind != api.TokenBrowser ||
			tokens[0].Expires.Sub(tokens[0].CreatedAt) != api.BrowserLifetime {
			t.Errorf("tokens: %+v, %v", tokens, err)
		}
		_, err = c.Up().RevokeRoles(ctx, api.RevokeRequest{Who: "bob"}, api.WriteMeta{})
		s.check(err)
		c.wantSignedIn("without a role", browser, false)
	})
}
