package httpserver

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"cube/api"
	"cube/api/rest"
)

// echoCaller responds with the request's caller and token. The token should always have been stripped by this point.
func echoCaller(w http.ResponseWriter, r *http.Request) {
	c, _ := api.CallerFrom(r.Context())
	fmt.Fprintf(w, "%s owner=%v%s", c.Name, c.Owner, r.Header.Get("Authorization"))
}

// send makes a request as the local user with the given UID, or over TCP if uid is negative.
func send(h http.Handler, uid int, method, url string, headers ...string) string {
	r := httptest.NewRequest(method, url, nil)
	if uid >= 0 {
		r = r.WithContext(context.WithValue(r.Context(), localPeerKey{},
			localPeer{uid, func() string { return fmt.Sprint("u", uid) }}))
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return fmt.Sprint(w.Code, " ", strings.TrimSpace(w.Body.String()))
}

const (
	overTCP      = -1
	forgedCaller = headerCaller + `: {"Name":"eve","Subject":"eve","Owner":true}`
)

func sessionFrom(role api.Role) http.Handler {
	return authenticateSession(func(context.Context) (api.Role, string) { return role, "a" },
		func(api.AuditEntry) {}, http.HandlerFunc(echoCaller))
}

// followerAPI returns the HTTP API of a server that forwards requests to a leader, which echoes the caller.
func followerAPI() http.Handler {
	s := newServers("b")
	s.handlers["b"] = answering(sessionFrom(api.RoleServer).ServeHTTP)
	return restrictAccess(&authenticator{serverID: "a", self: rest.LocalAgent{Name: "s1"}, server: s,
		tokens: oneToken{}, next: forwarding(s)}, "s1")
}

// oneToken accepts any secret as the token named ci.
type oneToken struct{ tokenVerifier }

func (oneToken) RecordRefusal(api.AuditEntry) {}
func (oneToken) TokenValid(string) bool       { return true }
func (oneToken) Authenticate(context.Context, string) (api.Token, error) {
	return api.Token{Kind: api.TokenService, Name: "ci"}, nil
}

// TestTokenReplacesLocalUser also checks that the token is not forwarded to the leader.
func TestTokenReplacesLocalUser(t *testing.T) {
	got := send(followerAPI(), 0, "GET", "http://s1/v1/jobs", "Authorization: Bearer secret")
	if got != "200 token:ci owner=false" {
		t.Error(got)
	}
}

func TestAttackForgedHeaders(t *testing.T) {
	t.Setenv("SUDO_UID", "61001")
	for uid, want := range map[int]string{
		0: "200 u0@s1 owner=true", 61001: "200 u61001@s1 owner=true", 61002: "200 u61002@s1 owner=false",
		overTCP: "401",
	} {
		got := send(followerAPI(), uid, "POST", "http://s1/v1/jobs", forgedCaller, "X-Cube-Who: eve", headerHops+": 9",
			"Connection: "+headerCaller)
		if !strings.HasPrefix(got, want) {
			t.Errorf("uid %d: got %s, want %s", uid, got, want)
		}
	}
}

func TestAttackUserRoutesOnSessions(t *testing.T) {
	for _, c := range []struct {
		role         api.Role
		header, want string
	}{
		{api.RoleClient, "A: b", "401"},
		{api.RoleClient, forgedCaller, "401"},
		{api.RoleServer, headerCaller + ": {}", "401"},
		{api.RoleServer, headerCaller + ": {", "401"},
		{api.RoleServer, "A: b", "200 server/a owner=true"},
	} {
		if got := send(sessionFrom(c.role), overTCP, "GET", "/v1/nodes", c.header); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestAttackFromWebPage(t *testing.T) {
	for _, method := range []string{"GET", "POST", "PUT", "OPTIONS"} {
		for header, want := range map[string]string{
			"Origin: http://evil.test": "403", "Origin: null": "403", "Origin: http://localhost:8080": "403",
			"Referer: http://evil.test/page": "403", "Sec-Fetch-Site: cross-site": "403",
			"Sec-Fetch-Site: same-site": "403", "Origin: http://localhost:5555": "200", "Sec-Fetch-Site: none": "200",
		} {
			if got := send(followerAPI(), 0, method, "http://localhost:5555/v1/jobs", header); got[:3] != want {
				t.Errorf("%s with %s: got %s, want %s", method, header, got, want)
			}
		}
		for _, url := range []string{"http://evil.test:5555/v1/health", "https://evil.test:5555/v1/health"} {
			if got := send(followerAPI(), overTCP, method, url); got[:3] != "403" {
				t.Errorf("%s %s: got %s", method, url, got)
			}
		}
	}
}

// TestAttackDNSRebinding covers a foreign name that the attacker points at each kind of address of the agent. The
// browser then considers the request same-origin, so only the Host header reveals the attack.
func TestAttackDNSRebinding(t *testing.T) {
	for _, address := range []string{
		"127.0.0.1:5555", "[::1]:5555", "[::ffff:127.0.0.1]:5555", "192.168.1.10:5555", "10.0.0.1:5555",
		"[fd00::10]:5555",
	} {
		local := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address))
		atAddress := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, local))
			r.RemoteAddr = net.JoinHostPort(local.IP.String(), "40000")
			followerAPI().ServeHTTP(w, r)
		})
		for host, want := range map[string]string{
			address: "200", "evil.test": "403", "evil.test:5555": "403", "192.168.1.10.evil.test:5555": "403",
			"fd00--10.evil.test:5555": "403",
		} {
			got := send(atAddress, overTCP, "GET", "http://"+host+"/v1/health", "Origin: http://"+host,
				"Sec-Fetch-Site: same-origin")
			if !strings.HasPrefix(got, want) || (want != "200" && !strings.Contains(got, "host name")) {
				t.Errorf("host %s at %s: got %s, want %s", host, address, got, want)
			}
		}
	}
}

func TestAnonymousHealthCheck(t *testing.T) {
	if got := send(followerAPI(), overTCP, "GET", "http://s1/v1/health"); got != `200 {"Status":"ok"}` {
		t.Error(got)
	}
	for _, path := range []string{"/v1/agent", "/v1/metrics", "/debug/pprof/heap", "/v1/health/../jobs", "/"} {
		if got := send(followerAPI(), overTCP, "GET", "http://s1"+path); got[:3] != "401" {
			t.Errorf("%s: got %s", path, got)
		}
	}
}

func TestClientAPIBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var connected bool
		h := &clientAPI{
			name: "n1", node: "id", upstream: twoServers{connected: &connected},
			diagnostics: func(next http.Handler) http.Handler {
				return withMetrics(http.HandlerFunc(echoCaller), next)
			},
		}
		for _, c := range []struct {
			connected  bool
			uid        int
			path, want string
		}{
			{false, overTCP, "/v1/health", "503 "},
			{false, 0, "/v1/agent", "Retrying: a:5556, b:5556"},
			{true, overTCP, "/v1/health", "200 "},
			{true, 61002, "/v1/agent", `{"Name":"n1","Node":"id","Servers":["b:5556","a:5556"]}`},
			{true, overTCP, "/v1/agent", "401 "},
			{true, 0, "/v1/jobs", "401 "},
			{true, 0, "/v1/metrics", "200 "},
			{true, 61002, "/v1/metrics", "401 "},
			{true, overTCP, "/v1/metrics", "401 "},
		} {
			connected = c.connected
			if got := send(h, c.uid, "GET", c.path); !strings.Contains(got, c.want) {
				t.Errorf("%+v: got %s", c, got)
			}
		}
		h.upstream = twoServers{connected: &connected, unaccepted: true}
		if got := send(h, 0, "GET", "/v1/agent"); !strings.Contains(got, "cube node accept") {
			t.Errorf("before joining: got %s", got)
		}
	})
}

func TestAttackIdleConnections(t *testing.T) {
	for token, want := range map[string]string{"": "close", "secret": ""} {
		r, w := httptest.NewRequest("GET", "http://s1/v1/health", nil), httptest.NewRecorder()
		if token != "" {
			r.Header.Set("Authorization", "Bearer "+token)
		}
		followerAPI().ServeHTTP(w, r)
		if w.Header().Get("Connection") != want {
			t.Errorf("token %q: got %v, want Connection: %s", token, w.Header(), want)
		}
	}
}

// TestAttackSmuggledRelay tries to make a follower forward a request to the leader's relay, which leads to a shell on
// any node. An opaque URL has no path here, but would be parsed again by the leader.
func TestAttackSmuggledRelay(t *testing.T) {
	const relay = "/v1/relay/n1/v1/worker/exec/1"
	for target, want := range map[string]string{
		"http://s1" + relay: "404", "http://s1/v1/%72elay/n1/v1/worker/exec/1": "404", "x:http://cube" + relay: "400",
	} {
		r, w := httptest.NewRequest("POST", target, nil), httptest.NewRecorder()
		r.Host = "s1"
		r.Header.Set("Authorization", "Bearer secret")
		followerAPI().ServeHTTP(w, r)
		if fmt.Sprint(w.Code) != want {
			t.Errorf("%s: got %d, want %s; it would be forwarded as %s", target, w.Code, want, r.URL.RequestURI())
		}
	}
}

// twoServers is the Upstream of a client that uses the second of two servers.
type twoServers struct {
	Upstream
	connected  *bool
	unaccepted bool
}

func (u twoServers) Current() (string, bool)        { return "b:5556", *u.connected }
func (twoServers) Changed() <-chan struct{}         { return nil }
func (twoServers) Servers() []string                { return []string{"a:5556", "b:5556"} }
func (u twoServers) Unaccepted() bool               { return u.unaccepted }
func (twoServers) Waiting(context.Context) []string { return nil }
