package cubetest

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"

	"cube/agent/server"
	"cube/api"
	"cube/api/rest"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const issuerURL, otherIssuerURL = "http://127.0.0.1:9", "http://127.0.0.1:10"

type idClaims map[string]any

// issuer is a provider that runs on virtual time and signs anything. Its codes are the ID tokens themselves, and it
// checks nothing, so every refusal is Cube's. The browser tests use a real provider.
type issuer struct {
	*Cluster
	servers  []*Server
	key      atomic.Pointer[ecdsa.PrivateKey]
	requests atomic.Int64
}

func withIssuer(t *testing.T, test func(*testing.T, *issuer)) {
	memnet.Bubble(t, func(t *testing.T) {
		i := &issuer{Cluster: Empty(t)}
		i.rotate()
		i.servers = i.StartThree(With(func(cfg *server.Config) {
			dial := cfg.Dial
			cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if "http://"+addr != issuerURL && "http://"+addr != otherIssuerURL {
					return dial(ctx, addr)
				}
				near, far := net.Pipe()
				go i.serve(far)
				return near, nil
			}
		}))
		LeaderOf(i.servers...).Configure(api.Settings{OIDC: providersAt(issuerURL)})
		test(t, i)
	})
}

func providersAt(url string) []api.OIDCProvider {
	return []api.OIDCProvider{{Name: "work", Issuer: url, ClientID: "cube"},
		{Name: "github", Issuer: url, Audience: "cube.test"}}
}

func (i *issuer) rotate() {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	i.key.Store(key)
}

func (i *issuer) serve(conn net.Conn) {
	defer conn.Close()
	r, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return
	}
	i.requests.Add(1)
	w := httptest.NewRecorder()
	if _, secret, _ := r.BasicAuth(); secret == "wrong" || r.FormValue("client_secret") == "wrong" {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusUnauthorized)
		json.NewEncoder(w).Encode(idClaims{"error": "invalid_client"})
	} else if r.Method == http.MethodPost {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(idClaims{"access_token": "unused", "id_token": r.FormValue("code")})
	} else {
		s := &oidctest.Server{Algorithms: []string{oidc.ES256},
			PublicKeys: []oidctest.PublicKey{{PublicKey: i.key.Load().Public(), KeyID: "k", Algorithm: oidc.ES256}}}
		s.SetIssuer("http://" + r.Host)
		s.ServeHTTP(w, r)
	}
	w.Result().Write(conn)
}

// sign returns the ID token of a pipeline on the main branch, with some changes.
func (i *issuer) sign(changes ...idClaims) string {
	c := idClaims{"iss": issuerURL, "aud": "cube.test", "sub": "shop", "exp": time.Now().Add(time.Hour).Unix(),
		"repository_id": 42, "ref": "main"}
	for _, change := range changes {
		maps.Copy(c, change)
	}
	text, _ := json.Marshal(c)
	return oidctest.SignIDToken(i.key.Load(), "k", oidc.ES256, string(text))
}

// as returns a client of a follower.
func (i *issuer) as(secret string) *rest.Client {
	return i.withToken(i.follower().Agent, secret)
}

func (i *issuer) follower() *Server {
	if LeaderOf(i.servers...) == i.servers[0] {
		return i.servers[1]
	}
	return i.servers[0]
}

func (i *issuer) grant(who string, role api.AccessRole) {
	i.t.Helper()
	LeaderOf(i.servers...).As("root").Expect(200, "", "POST /v1/access/grants", api.GrantRequest{Who: who, Role: role})
}

func (i *issuer) exchange(idToken string) (*api.IssuedToken, error) {
	return i.as("").ExchangeIDToken(i.t.Context(), api.IDTokenExchange{IDToken: idToken}, api.WriteMeta{})
}

// visit starts a sign-in, and returns what the person brings back from the provider.
func (i *issuer) visit(c idClaims) api.SSOFinish {
	i.t.Helper()
	attempt, err := i.as("").StartSSO(i.t.Context(), api.SSOStart{Provider: "work", Origin: "http://127.0.0.1:5550"})
	if err != nil {
		i.t.Fatal(err)
	}
	page, _ := url.Parse(attempt.URL)
	code := i.sign(idClaims{"aud": "cube", "nonce": page.Query().Get("nonce")}, c)
	return api.SSOFinish{Verifier: attempt.Verifier,
		Callback: page.Query().Get("redirect_uri") + "?state=" + attempt.State + "&code=" + code}
}

func (i *issuer) finish(r api.SSOFinish) (*api.IssuedToken, error) {
	return i.as("").FinishSSO(i.t.Context(), r, api.WriteMeta{})
}

func TestGrantForAllBranches(t *testing.T) {
	withIssuer(t, func(t *testing.T, i *issuer) {
		LeaderOf(i.servers...).As("root").Expect(400, "'github:repository_id=42,ref=*'", "POST /v1/access/grants",
			api.GrantRequest{Who: "github:repository_id=42", Role: api.RoleCI})
		i.grant("github:repository_id=42,ref=*", api.RoleCI)
		if _, err := i.exchange(i.sign(idClaims{"ref": "feature"})); err != nil {
			t.Error(err)
		}
		if _, err := i.exchange(i.sign(idClaims{"repository_id": 4})); err == nil {
			t.Error("another repository was admitted")
		}
	})
}

func TestSSORefusesIDTokens(t *testing.T) {
	tier.Slow(t)
	withIssuer(t, func(t *testing.T, i *issuer) {
		leader := LeaderOf(i.servers...)
		for _, who := range []string{"github:ref=main", "github:repository=acme/*", "github:repository=",
			"work:email_verified=true", "work:name=alice", "work:@example.com", "work:realm_access.roles=dev",
			"work:a@example.com,b@example.com", "work:email=alice", "work:groups=dev,iss=https://other.test",
			"work:a@example.com,email_verified=false", "work:jti=1", "github:repository_id=42,ref=a,ref=b",
			"work:a@example.com ", "github:repository_id=42", "github:repository_id=42,event_name=push", "github:ref=*",
			"github:repository_id=42,ref=v*", "work:ref=*"} {
			leader.As("root").Expect(400, "", "POST /v1/access/grants", api.GrantRequest{Who: who, Role: api.RoleCI})
		}
		i.grant("github:repository_id=42,ref=main", api.RoleCI)
		i.grant("work:sub=shop", api.RoleAdmin)
		i.grant("work:groups=a,groups=b,https://example.com/roles=c", api.RoleViewer)
		forged := i.sign()
		i.rotate()
		none := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`))
		before := leader.Snapshot().AuditTail().Head
		for name, idToken := range map[string]string{
			"another branch":     i.sign(idClaims{"ref": "main2"}),
			"another repository": i.sign(idClaims{"repository_id": 4}),
			"another audience":   i.sign(idClaims{"aud": "other"}), "a person's": i.sign(idClaims{"aud": "cube"}),
			"another issuer": i.sign(idClaims{"iss": "http://127.0.0.1:8"}), "nobody's": i.sign(idClaims{"sub": ""}),
			"expired":  i.sign(idClaims{"exp": time.Now().Unix() - 1}),
			"unsigned": none + "." + strings.Split(forged, ".")[1] + ".", "wrongly signed": forged, "empty": "",
		} {
			_, err := i.exchange(idToken)
			if code := api.CodeOf(err); code != api.CodeUnauthenticated && code != api.CodeForbidden {
				t.Errorf("%s: got %v", name, err)
			}
		}
		if leader.Snapshot().AuditTail().Head != before {
			t.Error("a stranger has written to the log")
		}

		// Failure logs go by name, so the steps of a pipeline must have the same one.
		first, err := i.exchange(i.sign(idClaims{"jti": "1"}))
		pipeline := i.as(i.issued(first, err))
		second, err := i.exchange(i.sign(idClaims{"jti": "2"}))
		if err != nil || second.Name != first.Name || len(second.Grants) != 1 {
			t.Errorf("the second step got %+v, %v", second, err)
		}
		i.wantSignedIn("the first step", pipeline, true)
		withdrawn := i.sign()
		i.rotate()
		time.Sleep(11 * time.Minute)
		_, err = i.exchange(withdrawn)
		WantCode(t, err, api.CodeUnauthenticated)
		if lifetime := first.Expires.Sub(first.CreatedAt); lifetime != time.Hour {
			t.Errorf("the token lasts %s", lifetime)
		}
	})
}

func TestSSOLimitsStrangers(t *testing.T) {
	withIssuer(t, func(t *testing.T, i *issuer) {
		i.grant("github:repository_id=42,ref=*", api.RoleCI)
		forged := i.sign()
		i.rotate()
		pipeline := i.as(i.issued(i.exchange(i.sign()))) // A token is no way around the limit.
		var flood sync.WaitGroup
		var refused atomic.Int64
		for range 250 {
			time.Sleep(20 * time.Millisecond)
			flood.Go(func() {
				_, err := pipeline.ExchangeIDToken(t.Context(), api.IDTokenExchange{IDToken: forged}, api.WriteMeta{})
				if api.CodeOf(err) == api.CodeBusy {
					refused.Add(1)
				}
			})
		}
		flood.Wait()
		if refused.Load() == 0 || i.requests.Load() > 10 {
			t.Errorf("%d were refused, and the provider got %d requests", refused.Load(), i.requests.Load())
		}
	})
}

func TestSSORefusesCallbacks(t *testing.T) {
	tier.Slow(t)
	withIssuer(t, func(t *testing.T, i *issuer) {
		for _, origin := range []string{"", "https://", "https://evil.test", "http://127.0.0.1@evil.test",
			"http://127.0.0.1.evil.test", "http://127.0.0.1/redirect?to="} {
			_, err := i.as("").StartSSO(t.Context(), api.SSOStart{Provider: "work", Origin: origin, Browser: true})
			WantCode(t, err, api.CodeInvalid)
		}
		i.grant("work:email=alice@example.com", api.RoleViewer)
		_, err := i.finish(i.visit(idClaims{"email": "alice@example.com"}))
		WantWords(t, err, "no grant matches work:sub=shop")
		alice := idClaims{"email": "alice@example.com", "email_verified": true}
		own, thief := i.visit(alice), i.visit(nil)
		thiefState, _, _ := strings.Cut(thief.Callback, "&")
		_, ownCode, _ := strings.Cut(own.Callback, "&")
		for _, r := range []api.SSOFinish{
			{Verifier: thief.Verifier, Callback: own.Callback},
			{Verifier: thief.Verifier, Callback: thiefState + "&" + ownCode},
			{Verifier: own.Verifier, Callback: own.Callback + "&iss=https://other.test"},
			{Verifier: own.Verifier, Callback: strings.Replace(own.Callback, "/work", "/other", 1)},
		} {
			_, err := i.finish(r)
			WantWords(t, err, "started somewhere else")
		}
		i.issued(i.finish(own))
		time.Sleep(16 * time.Minute)
		_, err = i.finish(own)
		WantWords(t, err, "has expired")
	})
}

func TestSSORolesFollowTheGrants(t *testing.T) {
	withIssuer(t, func(t *testing.T, i *issuer) {
		i.grant("work:groups=dev", api.RoleDeveloper)
		i.grant("work:groups=cn=all%2Cdc=test", api.RoleViewer)
		callback := i.visit(idClaims{"groups": []string{"dev", "cn=all,dc=test"}})
		first := LeaderOf(i.servers...)
		first.Replica.TransferLeadership()
		time.Sleep(10 * time.Second)
		if LeaderOf(i.servers...) == first {
			t.Fatal("the leader has not changed")
		}
		alice := i.as(i.issued(i.finish(callback)))
		root := LeaderOf(i.servers...).As("root")
		root.Expect(200, "", "POST /v1/access/grants/revoke", api.RevokeRequest{Who: "work:groups=dev"})
		if me, err := alice.WhoAmI(t.Context()); err != nil || len(me.Grants) != 1 {
			t.Errorf("after losing one grant: %+v, %v", me, err)
		}
		root.Expect(200, "", "POST /v1/access/grants/revoke", api.RevokeRequest{Who: "work:groups=cn=all%2Cdc=test"})
		i.grant("work:groups=dev", api.RoleDeveloper)
		i.wantSignedIn("after losing both", alice, false)
	})
}

func TestSSOGivesNothingThatLasts(t *testing.T) {
	withIssuer(t, func(t *testing.T, i *issuer) {
		i.grant("work:groups=ops", api.RoleAdmin)
		token, err := i.finish(i.visit(idClaims{"groups": "ops"}))
		admin := i.as(i.issued(token, err))
		for _, request := range []string{"POST access/tokens", "POST access/invitations", "POST access/grants",
			"POST trust/invitations", "POST trust/accept", "GET trust/recovery-key", "GET operator/snapshot"} {
			method, path, _ := strings.Cut(request, " ")
			r, _ := http.NewRequest(method, "http://cube/v1/"+path, nil)
			response, err := bearer{i.Cluster, i.follower().IP + ":5556", token.Secret}.RoundTrip(r)
			if err != nil {
				t.Fatal(err)
			}
			text, _ := io.ReadAll(response.Body)
			response.Body.Close()
			if !strings.Contains(string(text), "cannot be managed with single sign-on") {
				t.Errorf("%s: %s", request, text)
			}
		}
		time.Sleep(time.Minute)
		browser := i.as(i.issued(i.as(i.codeFor(admin)).SignIn(t.Context(), api.WriteMeta{})))
		_, err = browser.CreateCode(t.Context(), api.CodeRequest{}, api.WriteMeta{})
		WantCode(t, err, api.CodeForbidden)
		tokens, _, err := browser.ListTokens(t.Context(), api.Query{})
		if err != nil || len(tokens) != 2 {
			t.Fatalf("got %+v, %v", tokens, err)
		}
		for _, got := range tokens {
			if !got.Expires.Equal(token.CreatedAt.Add(12 * time.Hour)) {
				t.Errorf("the %s token lasts until %s", got.Kind, got.Expires)
			}
		}
	})
}

func TestNewProviderIsTried(t *testing.T) {
	withIssuer(t, func(t *testing.T, i *issuer) {
		apply := func(issuer string, secret api.Credential) error {
			p := api.OIDCProvider{Name: "new", Issuer: issuer, ClientID: "cube", ClientSecret: secret}
			_, err := LeaderOf(i.servers...).Settings.ApplySettings(AsOwner(),
				api.SettingsRequest{Settings: api.Settings{OIDC: []api.OIDCProvider{p}}},
				api.WriteMeta{Consent: api.Consent{Loss: []string{"oidc/work", "oidc/github"}}})
			return err
		}
		WantWords(t, apply(issuerURL+"/typo", "right"), "check the issuer")
		WantWords(t, apply(issuerURL, "wrong"), "check client_id and client_secret")
		WantCode(t, apply(issuerURL, "right"), "")
		time.Sleep(time.Second)
		if list, err := i.follower().SSO.ListSSOProviders(t.Context()); len(list) != 1 || list[0].Name != "new" {
			t.Errorf("a follower offers %v, %v", list, err)
		}
	})
}

func TestSSOGrantsBelongToTheirIssuer(t *testing.T) {
	withIssuer(t, func(t *testing.T, i *issuer) {
		moveTo := func(url string) {
			LeaderOf(i.servers...).Configure(api.Settings{OIDC: providersAt(url)})
			time.Sleep(time.Second)
		}
		wantRoles := func(c *rest.Client, want int) {
			t.Helper()
			if me, err := c.WhoAmI(t.Context()); err != nil || len(me.Grants) != want {
				t.Errorf("got %+v, %v", me, err)
			}
		}
		i.grant("work:groups=dev", api.RoleAdmin)
		old := i.as(i.issued(i.finish(i.visit(idClaims{"groups": "dev"}))))
		moveTo(otherIssuerURL)
		stranger := idClaims{"groups": "dev", "iss": otherIssuerURL}
		_, err := i.finish(i.visit(stranger))
		WantWords(t, err, "had another issuer")
		i.grant("work:groups=dev", api.RoleViewer)
		wantRoles(i.as(i.issued(i.finish(i.visit(stranger)))), 1)
		wantRoles(old, 0)
		moveTo(issuerURL)
		grants, _, err := old.ListGrants(t.Context(), api.Query{})
		if err != nil || len(grants) != 2 || grants[0].Suspended == grants[1].Suspended {
			t.Errorf("got %+v, %v", grants, err)
		}
		leader := LeaderOf(i.servers...)
		leader.As("root").Expect(200, "", "POST /v1/access/grants/revoke", api.RevokeRequest{Who: "work:groups=dev"})
		if left := leader.Snapshot().Grants(time.Now()); len(left) > 0 {
			t.Errorf("%+v was not revoked", left)
		}
	})
}

func TestSSORemovesAMemberOfAGroup(t *testing.T) {
	withIssuer(t, func(t *testing.T, i *issuer) {
		i.grant("work:groups=dev", api.RoleDeveloper)
		i.grant("work:alice@example.com", api.RoleViewer)
		signIn := func(name string) *rest.Client {
			c := idClaims{"sub": name, "email": name + "@Example.com", "email_verified": true, "groups": "dev"}
			return i.as(i.issued(i.finish(i.visit(c))))
		}
		bob := signIn("bob")
		for _, who := range []string{"work:alice@example.com", "work:email=Alice@example.com", "work:sub=alice"} {
			alice := signIn("alice")
			root := LeaderOf(i.servers...).As("root")
			root.Expect(200, "", "POST /v1/access/grants/revoke", api.RevokeRequest{Who: who})
			i.wantSignedIn(who, alice, false)
		}
		alice, leader := signIn("alice"), LeaderOf(i.servers...)
		_, err := leader.API().ApplySettings(t.Context(), api.SettingsRequest{},
			api.WriteMeta{Consent: api.Consent{Loss: []string{"oidc/work", "oidc/github"}}})
		WantCode(t, err, "")
		leader.As("root").Expect(200, "", "POST /v1/access/grants/revoke",
			api.RevokeRequest{Who: "work:alice@example.com"})
		leader.Configure(api.Settings{OIDC: providersAt(issuerURL)})
		i.wantSignedIn("removed while the provider was", alice, false)
		i.wantSignedIn("another member", bob, true)
	})
}

// Microsoft Entra ID never sends email_verified.
func TestSSORemovesAPersonByAnUnverifiedAddress(t *testing.T) {
	withIssuer(t, func(t *testing.T, i *issuer) {
		i.grant("work:groups=dev", api.RoleViewer)
		i.grant("work:carol@example.com", api.RoleAdmin)
		root := LeaderOf(i.servers...).As("root")
		impostor, err := i.finish(i.visit(idClaims{"sub": "x", "email": "carol@example.com", "groups": "dev"}))
		other := i.as(i.issued(impostor, err))
		if len(impostor.Grants) != 1 || impostor.Name != "work:sub=x" {
			t.Errorf("an unverified address has got %+v", impostor.Token)
		}
		root.Expect(200, `"Unverified":["work:carol@example.com"]`, "GET /v1/access/tokens", nil)

		c := idClaims{"sub": "y", "email": "Alice@Example.com", "preferred_username": "al@example.com", "groups": "dev"}
		for _, who := range []string{"work:alice@example.com", "work:al@example.com"} {
			alice := i.as(i.issued(i.finish(i.visit(c))))
			root.Expect(200, "work:sub=y", "POST /v1/access/grants/revoke", api.RevokeRequest{Who: who})
			i.wantSignedIn(who, alice, false)
		}

		alice := i.as(i.issued(i.finish(i.visit(c))))
		browser := i.as(i.issued(i.as(i.codeFor(alice)).SignIn(t.Context(), api.WriteMeta{})))
		tokens, _, err := LeaderOf(i.servers...).API().ListTokens(t.Context(), api.Query{Prefix: "work:sub=y"})
		if err != nil || len(tokens) != 2 || !slices.Equal(tokens[0].Unverified, tokens[1].Unverified) {
			t.Errorf("got %+v, %v", tokens, err)
		}
		root.Expect(200, "", "POST /v1/access/tokens/work:alice@example.com/revoke", nil)
		i.wantSignedIn("her browser", browser, false)
		i.wantSignedIn("another member", other, true)
	})
}

func TestSSOSaysWhyItFails(t *testing.T) {
	withIssuer(t, func(t *testing.T, i *issuer) {
		i.grant("work:Kim@example.com", api.RoleViewer)
		i.issued(i.finish(i.visit(idClaims{"email": "kIM@example.com", "email_verified": true})))
		for why, c := range map[string]idClaims{
			"lacks email_verified":                   {"email": "kim@example.com"},
			"no grant matches":                       {"email": "\u212aim@example.com", "email_verified": true},
			"has no email claim and lists no groups": nil,
			"too many": {"_claim_names": idClaims{"groups": "a"},
				"_claim_sources": idClaims{"a": idClaims{}}},
			"check client_id": {"aud": "other"},
			"check issuer":    {"iss": otherIssuerURL},
			"not valid yet":   {"nbf": time.Now().Add(time.Hour).Unix()},
		} {
			_, err := i.finish(i.visit(c))
			WantWords(t, err, why)
		}
	})
}

func TestSSOAvoidsLoopbackOnceTheUIHasAHost(t *testing.T) {
	withIssuer(t, func(t *testing.T, i *issuer) {
		LeaderOf(i.servers...).Configure(api.Settings{UI: api.UIHost{Host: "cube.example.com"},
			OIDC: providersAt(issuerURL)})
		i.grant("work:sub=shop", api.RoleViewer)
		r := i.visit(nil)
		if !strings.HasPrefix(r.Callback, "https://cube.example.com/ui/sso/work?state=cli-") {
			t.Errorf("the browser returns to %s", r.Callback)
		}
		i.wantSignedIn("the CLI", i.as(i.issued(i.finish(r))), true)
		_, err := i.as("").StartSSO(t.Context(),
			api.SSOStart{Provider: "work", Origin: "http://127.0.0.1:5550", Browser: true})
		WantWords(t, err, "open the UI at https://cube.example.com")
	})
}
