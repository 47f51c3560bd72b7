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
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"cube/api"
	"cube/api/rest"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const uiHost, uiServer, uiEdge, uiPhone = "cube.corp.test", "127.0.184.1", "127.0.184.2", "127.0.184.77"

// uiHostFleet is a server and an edge, and a phone that only trusts Pebble.
type uiHostFleet struct {
	*fleet
	acme  string // the other settings
	phone *http.Client
	url   string
}

func TestUIHost(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	ca, zone := newPebble(t, false), newPebbleZone(t)
	f := uiHostFleet{fleet: newAlone(t, uiServer), acme: ca.settings,
		url: fmt.Sprintf("https://%s:%d", uiHost, pebbleTLSPort)}
	f.applySettings(f.acme)
	edge := f.join("n2", uiEdge, "-config", write(t, "edge.hcl",
		fmt.Sprintf("edge {\nhttp_port = %d\nhttps_port = %d\n}\n", pebbleHTTPPort, pebbleTLSPort)))
	t.Cleanup(func() {
		edge.cmd.Process.Kill()
		<-edge.done
		if out, err := exec.Command(binary, "edge", "stop", "-data-dir", edge.dir).CombinedOutput(); err != nil {
			t.Errorf("stop the edge: %s", out)
		}
	})
	f.does("node", "edge", "-allow", "n2")
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(uiPhone)}}
	f.phone = &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.roots}, ForceAttemptHTTP2: true,
			DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
				return dialer.DialContext(ctx, "tcp", strings.Replace(address, uiHost, uiEdge, 1))
			}}}
	f.onlyOperatorsClaimTheHost()

	plain := fmt.Sprintf("http://%s:%d/ui/", uiHost, pebbleHTTPPort)
	f.comesToAnswer("^503", "GET", plain) // The host has no DNS record yet, and therefore no certificate.
	zone.point(uiHost, uiEdge)
	f.does("certificate", "renew", uiHost)
	f.comesToAnswer("(?is)^200 .*Strict-Transport-Security.*<html", "GET", f.url+"/ui/")
	f.expect("^308 .*"+f.url+"/ui/", "GET", plain, "")
	f.says(0, "web UI", "route")
	f.says(0, f.url, "route", uiHost)

	token := f.colleagueSignsIn()
	f.attacks(token)
	f.applySettings(f.acme)
	if got := overTCP(t, uiServer+":5555", nil, get("/v1/jobs", "Authorization: Bearer "+token)); got[:3] != "401" {
		t.Errorf("a browser outlived the host that it signed in at: %s", got)
	}
	f.does("task", "run", "-detach", f.routeFile("thief", uiHost))
}

// request returns the status, headers and body of the response, or the error.
func (f uiHostFleet) request(method, url, body string, headers ...string) string {
	ctx, cancel := context.WithTimeout(f.t.Context(), patience)
	defer cancel()
	r, _ := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	resp, err := f.phone.Do(r)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %v\n%s", resp.StatusCode, resp.Header, text)
}

func (f uiHostFleet) expect(want, method, url, body string, headers ...string) string {
	f.t.Helper()
	got := f.request(method, url, body, headers...)
	if !regexp.MustCompile("(?s)" + want).MatchString(got) {
		f.t.Errorf("%s %s %q: got %.600s, want %s", method, url, headers, got, want)
	}
	return got
}

func (f uiHostFleet) comesToAnswer(want, method, url string) {
	f.t.Helper()
	waittest.Eventually(f.t, url+" answers "+want, generous, func() error {
		if got := f.request(method, url, ""); !regexp.MustCompile(want).MatchString(got) {
			return errors.New(got)
		}
		return nil
	})
}

func (f uiHostFleet) routeFile(name, pattern string) string {
	return write(f.t, "site.hcl", fmt.Sprintf("task %q {\ncount = 0\nimage = %q\nport \"http\" {}\n"+
		"route %q {\ntls = \"off\"\n}\n}\n", name, helloimage.Tag, pattern))
}

func (f uiHostFleet) onlyOperatorsClaimTheHost() {
	apply := func(host, more string) []string {
		text := fmt.Sprintf("%sui {\nhost = %q\n%s\n}\n", f.acme, host, more)
		return []string{"settings", "apply", write(f.t, "cluster.hcl", text)}
	}
	f.does("task", "run", "-detach", f.routeFile("earlier", uiHost+"/app"))
	f.says(1, `job "earlier" already has a route`, apply(uiHost, "")...)
	f.does("task", "stop", "earlier")
	f.says(1, "wildcard", apply("*.corp.test", "")...)
	f.says(1, "nope", apply(uiHost, `tls = "nope"`)...)
	developer := strings.TrimSpace(f.does("token", "create", "dev", "-role", "developer", "-t", "{{.Secret}}"))
	env := []string{"CUBE_ADDR=" + uiServer, "CUBE_TOKEN=" + developer}
	cli(f.t, nil, env, apply(uiHost, "")...).complains(f.t, `"operator" capability`)

	f.does(apply(strings.ToUpper(uiHost)+".", "")...)
	cli(f.t, nil, env, "certificate", "renew", uiHost).complains(f.t, `"operator" capability`)
	f.says(1, "reserved for the web UI", "task", "run", "-detach", f.routeFile("thief", uiHost+"/ui/assets"))
	// A wildcard may cover the host, but must not get its requests.
	f.does("task", "run", "-detach", write(f.t, "all.hcl", fmt.Sprintf("task \"all\" {\ncount = 0\nimage = %q\n"+
		"route \"*.corp.test/ui\" {\ntls = \"off\"\nredirect = \"https://evil.test\"\n}\n}\n", helloimage.Tag)))
}

func (f uiHostFleet) colleagueSignsIn() string {
	t := f.t
	invited := cli(t, nil, []string{"CUBE_ADDR=" + uiServer}, "access", "invite", "bob", "-role", "viewer", "-browser")
	if !strings.Contains(invited.err, "Enter it at "+f.url) {
		t.Errorf("invite: %+v", invited)
	}
	got := f.expect("^200", "POST", f.url+"/v1/access/sign-in", "", "Origin: "+f.url,
		"Authorization: Bearer "+strings.TrimSpace(invited.out), "X-Forwarded-For: 192.0.2.1")
	_, body, _ := strings.Cut(got, "\n")
	var token api.IssuedToken
	if err := json.Unmarshal([]byte(body), &token); err != nil {
		t.Fatal(err)
	}
	bearer := "Authorization: Bearer " + token.Secret
	f.expect(`^200 .*"Name":"bob".*"From":"`+uiPhone, "GET", f.url+"/v1/access/whoami", "", bearer)
	for _, size := range []int{10, 200 << 10} { // The edge streams large bodies.
		source, _ := json.Marshal(api.Submission{Source: "task \"a\" { image = \"x\" }\n#" + strings.Repeat("x", size)})
		f.expect(`^200 .*"Jobs"`, "POST", f.url+"/v1/validate", string(source), bearer,
			"Content-Type: application/json")
	}
	watchAsBrowser(t, strings.Replace(f.url, "https", "wss", 1),
		&websocket.DialOptions{HTTPClient: f.phone, HTTPHeader: http.Header{"Origin": {f.url}}}, token.Secret)
	return token.Secret
}

func (f uiHostFleet) attacks(token string) {
	t, bearer, jobs := f.t, "Authorization: Bearer "+token, f.url+"/v1/jobs"
	service := strings.TrimSpace(f.does("token", "create", "ci", "-role", "admin", "-t", "{{.Secret}}"))
	f.expect("^401", "GET", jobs, "")
	f.expect("^401", "GET", jobs, "", "Authorization: Bearer "+service)
	f.expect("^401", "GET", jobs, "", "Authorization: Bearer "+service, rest.HeaderEdgeKey+": ")
	f.expect("^401", "GET", jobs, "", `X-Cube-Caller: {"Name":"eve","Subject":"eve","Owner":true}`)
	f.expect("^404", "POST", f.url+"/v1/peer/x", "", bearer)
	for _, origin := range []string{"https://evil.test", "https://a.corp.test", "http" + f.url[len("https"):]} {
		f.expect("^403", "GET", jobs, "", bearer, "Origin: "+origin)
	}
	for _, q := range []api.AuditQuery{{Action: "access.sign-in"}, {Action: "authenticate"}} {
		page, err := f.up().AuditEntries(t.Context(), q)
		if err != nil || len(page.Entries) == 0 || page.Entries[len(page.Entries)-1].From != uiPhone {
			t.Errorf("audit log for %s: %+v, %v", q.Action, page, err)
		}
	}

	// Without an edge's key, the servers accept neither the host name nor a forwarded address.
	direct := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"http/1.1"}}
	forwarded := "X-Forwarded-For: 192.0.2.1"
	for request, want := range map[string]string{
		get("/v1/jobs", bearer, "Host: "+uiHost):                                          "^403",
		get("/v1/jobs", bearer, "Host: "+uiHost, forwarded, rest.HeaderEdgeKey+": guess"): "^403",
		get("/v1/access/whoami", bearer, forwarded):                                       `^200 .*"From":"127\.`,
	} {
		if got := overTCP(t, uiServer+":5556", direct, request); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%q: got %s, want %s", request, got, want)
		}
	}
}
