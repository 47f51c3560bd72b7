package web

import (
	"bufio"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/waittest"
)

func (e *edge) getRaw(path string) reply {
	return e.dial().send("GET " + path + " HTTP/1.1\r\nHost: web.test\r\n\r\n").reply()
}

func TestRequestsArriveAsSent(t *testing.T) {
	for _, protocol := range []string{"", api.RouteH2C} {
		e := newEdge(t)
		e.serve(says(""))
		e.setRoutes(to("web", api.Route{Host: "web.test", Path: "/cut", Strip: true, Protocol: protocol}),
			to("web", api.Route{Host: "web.test", Protocol: protocol, RequestHeaders: map[string]string{"X-User": ""}}))
		for sent, want := range map[string]string{"/a%2Fb/x|y?q=|": "/a%2Fb/x|y?q=|", "/cut/%2f{%41}": "/%2f{%41}",
			"//a%2Fb|": "//a%2Fb%7C", `/a%2F#\ä`: "/a%2F%23%5C%C3%A4", "/c%75t": "/"} {
			equal(t, sent, e.getRaw(sent).Get("Got-Target"), want)
		}
		r := e.get("http://web.test", "api_key: 1", "a.b: 2", "X_User: forged", "CF-Connecting-IP: forged",
			"cf_connecting.ip: forged", "X_Real_IP: forged", "Transfer_Encoding: forged")
		equal(t, "harmless headers", r.Get("Got-api_key")+r.Get("Got-a.b"), "12")
		equal(t, "X-Real-IP", r.Get("Got-X-Real-IP"), "127.0.0.1")
		equal(t, fmt.Sprint(r.Header), strings.Contains(fmt.Sprint(r.Header), "forged"), false)
	}
}

func TestPasswordWaitsForHTTPS(t *testing.T) {
	const claim = "X-Forwarded-Proto: https"
	direct, proxied := newEdge(t), newEdge(t, trustLoopback)
	for _, e := range []*edge{direct, proxied} {
		e.serve(says(""))
		e.setRoutes(to("web", api.Route{Host: "*.test"}),
			to("web", api.Route{Host: "*.test", Path: "/admin", Password: api.SecretPlaceholder("site")}))
		e.config.Table.Apply(&rpc.RoutingUpdate{Certificates: &rpc.CertificateSet{
			HTTPSOnly: map[string]bool{"*.test": true},
			Passwords: map[string]rpc.PasswordVerifier{"site": rpc.NewPasswordVerifier(nil, []byte("right"))}}})
		equal(t, "the open route", e.get("http://web.test").status, 200)
		equal(t, "without the password", e.get("http://web.test/admin").status, 503)
		equal(t, "with the password", e.get("http://ada:right@web.test/admin").status, 503)
	}
	equal(t, "a visitor claims HTTPS", direct.get("http://ada:right@web.test/admin", claim).status, 503)
	equal(t, "a proxy received HTTPS", proxied.get("http://ada:right@web.test/admin", claim).status, 200)
	for chain, want := range map[string]int{"192.0.2.1": 503, "192.0.2.1, 127.0.0.1": 200} {
		r := proxied.get("http://ada:right@web.test/admin", claim+", http", "X-Forwarded-For: "+chain)
		equal(t, "the last proxy received HTTP after "+chain, r.status, want)
	}
}

func TestPassword(t *testing.T) {
	e := newEdge(t, trustLoopback)
	e.serve(says(""))
	e.setRoutes(to("web", api.Route{Host: "web.test", Password: api.SecretPlaceholder("site")}))
	try := func(password string) reply {
		return e.get("http://web.test",
			"Authorization: Basic "+base64.StdEncoding.EncodeToString([]byte("ada:"+password)))
	}
	equal(t, "without a verifier", try("").status, 503)
	e.config.Table.Apply(&rpc.RoutingUpdate{Certificates: &rpc.CertificateSet{
		Passwords: map[string]rpc.PasswordVerifier{"site": rpc.NewPasswordVerifier([]byte("salt"), []byte("right"))}}})
	equal(t, "challenge", e.get("http://web.test").Get("WWW-Authenticate"), `Basic realm="web.test", charset="UTF-8"`)
	equal(t, "wrong", try("wrong").status, 401)
	r := try("right")
	equal(t, "right", r.status, 200)
	equal(t, "at the instance", r.Get("Got-Authorization"), "")
	equal(t, "for a CDN", r.Get("Cache-Control"), "private")
	waittest.Until(t, "guesses wait", patience,
		func() bool { return try("wrong").status == 429 && try("right").status == 429 })
}

func TestLimitsUseTheRealAddress(t *testing.T) {
	route := to("web", api.Route{Host: "web.test", From: []string{"10.0.0.0/8", "2001:db8::/32"}, RateLimit: "1/h"})
	e := newEdge(t)
	e.setRoutes(route)
	from := func(chain string) int { return e.get("http://web.test", "X-Forwarded-For: "+chain).status }
	equal(t, "forged", from("10.0.0.1"), 403)
	e = newEdge(t, trustLoopback)
	e.serve(says(""))
	e.setRoutes(route)
	equal(t, "forged behind a proxy", from("10.0.0.1, 192.0.2.1"), 403)
	equal(t, "first", from("10.0.0.1"), 200)
	e.setRoutes(route)
	equal(t, "second", from("10.0.0.9, 10.0.0.1"), 429)
	equal(t, "another visitor", from("2001:db8::1"), 200)
	equal(t, "in the same /64", from("2001:db8::2"), 429)
}

func TestPagesComeAtOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, e *edge) {
		e.config.Table.Apply(&rpc.RoutingUpdate{Ingress: &model.Ingress{Version: 2,
			Routes: []model.IngressRoute{{Route: api.Route{Host: "stopped.test"}, Stopped: true},
				{Route: api.Route{Host: "zero.test"}, Service: "web", ScaledToZero: true},
				to("web", api.Route{Host: "default.test"}), to("web", api.Route{Host: "own.test"}),
				{Route: api.Route{Host: "own.test", Path: "/x"}, Job: "old", Stopped: true}},
			Maintenance: []model.IngressMaintenance{{Host: "default.test"}, {Host: "own.test", Page: []byte("mine")}}}})
		began := time.Now()
		for host, want := range map[string]string{"stopped": "<h1>Temporarily", "zero": "<h1>Temporarily",
			"default": "<h1>Down for maintenance", "own": "mine"} {
			r := e.get("http://"+host+".test/x", "Accept: text/html")
			equal(t, host+": "+r.body, r.status == 503 && strings.Contains(r.body, want), true)
		}
		equal(t, "for programs", e.get("http://zero.test").body, "503 Service Unavailable\n")
		equal(t, "seconds", secondsSince(began), 0)
	})
}

func TestSignedInConnectionStaysWithItsVisitor(t *testing.T) {
	for _, c := range []struct {
		protocol string
		options  []func(*Proxy)
		again    string
	}{{"", nil, "NTLM ada"}, {"", []func(*Proxy){trustLoopback}, "<nil>"}, {api.RouteH2C, nil, "<nil>"}} {
		e := newEdge(t, c.options...)
		e.setRoutes(to("web", api.Route{Host: "web.test", Protocol: c.protocol}))
		var users sync.Map
		i := e.serve(func(w http.ResponseWriter, r *http.Request) {
			if user := r.Header.Get("Authorization"); user != "" {
				users.Store(r.RemoteAddr, user)
			}
			user, _ := users.Load(r.RemoteAddr)
			fmt.Fprint(w, user)
		})
		ada := e.dial()
		equal(t, "signing in", ada.send(getHead+"Authorization: NTLM ada\r\n\r\n").reply().body, "NTLM ada")
		equal(t, "another visitor", e.getRaw("/").body, "<nil>")
		equal(t, "the same connection", ada.send(getHead+"\r\n").reply().body, c.again)
		equal(t, "another visitor", e.getRaw("/").body, "<nil>")
		ada.Close()
		e.closePools()
		waittest.Until(t, "the connection is closed", patience, func() bool { return i.open.Load() == 0 })
	}
}

func TestHTTPSInstance(t *testing.T) {
	e := newEdge(t)
	e.setRoutes(to("web", api.Route{Host: "*.test", Protocol: api.RouteHTTPS}))
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Peer", r.RemoteAddr)
		io.WriteString(w, r.TLS.ServerName)
	}))
	defer server.Close()
	e.setService("web", endpointAt(server.Listener))
	for _, host := range []string{"a.test", "b.test", "a.test"} {
		equal(t, "server name", e.get("http://"+host).body, host)
	}
	waittest.Until(t, "a connection is reused", patience, func() bool {
		first := e.post("!").Get("Peer")
		return first != "" && first == e.post("!").Get("Peer")
	})
	e.serve(says(""))
	equal(t, "an instance without TLS", e.get("http://a.test").status, 502)
}

func TestCompression(t *testing.T) {
	e := newEdge(t)
	e.setRoutes(to("web", api.Route{Host: "web.test", Compress: true, AccessLog: true}))
	text, proceed := strings.Repeat("text ", 50_000), make(chan struct{})
	e.serve(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", r.URL.Path[1:])
		io.WriteString(w, "first\n")
		w.(http.Flusher).Flush()
		<-proceed
		io.WriteString(w, text)
	})
	res, err := e.open("GET", "http://web.test/text/html", nil, "Accept-Encoding: br, gzip")
	check(t, err)
	defer res.Body.Close()
	unzipped, err := gzip.NewReader(res.Body)
	check(t, err)
	body := bufio.NewReader(unzipped)
	line, _ := body.ReadString('\n')
	equal(t, "before the instance continues", line, "first\n")
	close(proceed)
	rest, err := io.ReadAll(body)
	check(t, err)
	equal(t, "the rest", string(rest), text)
	equal(t, "Vary", res.Header.Get("Vary"), "Accept-Encoding")
	for media, accept := range map[string]string{"image/png": "gzip", "text/css": "gzip;q=0", "text/html": "br"} {
		equal(t, media, e.get("http://web.test/"+media, "Accept-Encoding: "+accept).body, "first\n"+text)
	}
	waittest.Until(t, "the compressor is released", patience, func() bool {
		return e.config.Budget.Held() < compressBytes
	})
}

func TestAccessLog(t *testing.T) {
	e := newEdge(t, trustLoopback)
	e.serve(says("hello"))
	route := to("web", api.Route{Host: "web.test", AccessLog: true, RateLimit: "1/h"})
	for range 2 {
		e.setRoutes(route)
		e.get("http://web.test/a?token=1", "X-Forwarded-For: 192.0.2.1")
	}
	q := &rpc.AccessLogQuery{Host: "web.test", Tail: 2 * api.MaxAccessLog}
	waittest.Until(t, "both are logged", patience, func() bool { return len(e.AccessLog(q)) == 2 })
	r := e.AccessLog(q)[0]
	equal(t, "entry", fmt.Sprintln(r.Client, r.Path, r.Status, r.Bytes), "192.0.2.1 /a 200 5\n")
	q.After = r.Time
	equal(t, "the next one", e.AccessLog(q)[0].Status, 429)
	for range api.MaxAccessLog {
		e.currentRoutes().logs[site{host: "web.test"}].add(r)
	}
	equal(t, "length", len(e.AccessLog(q)), api.MaxAccessLog)
	q.Job = "other:web"
	equal(t, "for another job", len(e.AccessLog(q)), 0)
}

func TestCompressionKeepsConditions(t *testing.T) {
	e := newEdge(t)
	e.setRoutes(to("web", api.Route{Host: "web.test", Compress: true}))
	e.serve(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Etag", `"v1"`)
		http.ServeContent(w, r, "a.html", time.Time{}, strings.NewReader(strings.Repeat("text ", 1000)))
	})
	const site, zipped = "http://web.test", "Accept-Encoding: gzip"
	tag := e.get(site, zipped).Get("Etag")
	equal(t, "If-Match", e.post("", `If-Match: "v0", `+tag).status, 200)
	equal(t, "an old tag", e.post("", "If-Match: "+strings.Replace(tag, "v1", "v0", 1)).status, 412)
	cached := e.get(site, zipped, "If-None-Match: "+tag)
	equal(t, "If-None-Match", cached.status, 304)
	equal(t, "its tag", cached.Get("Etag"), tag)
	equal(t, "If-Range", e.get(site, zipped, "Range: bytes=9-", "If-Range: "+tag).status, 200)
}
