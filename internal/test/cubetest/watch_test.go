package cubetest

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/internal/protocol/identity"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

func (c *Cluster) follower() *Agent {
	leader := c.Leader()
	return c.Servers[slices.IndexFunc(c.Servers, func(a *Agent) bool { return a != leader && a.Running() })]
}

func idleJob(namespace, name string) string {
	return fmt.Sprintf("task %q {\n image = \"x\"\n count = 0\n namespace = %q\n}\n", name, namespace)
}

func TestWatchFollowsChanges(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 1)
		c.NodesReady(1, time.Minute)
		tab := c.openTab(c.follower(), c.serviceToken("ui", 0), "/v1/jobs/web", "/v1/events?follow", "/v1/members",
			"/v1/events?tail=1")
		tab.shows(1, "error=not_found", time.Second)
		tab.shows(4, "end=true", time.Second)
		c.Submit(two)
		tab.shows(1, `"Running":2`, 10*time.Second)
		time.Sleep(time.Minute)
		if events := fmt.Sprint(tab.received(2)); !strings.Contains(events, `"Job":"web"`) {
			t.Errorf("got events %s", events)
		}

		bodies, polled, heartbeats := len(tab.received(1)), len(tab.received(3)), len(tab.received(0))
		time.Sleep(time.Minute)
		if len(tab.received(1)) != bodies || len(tab.received(3)) != polled || len(tab.received(0)) != heartbeats+12 {
			t.Errorf("in a quiet minute, got %d bodies, %d polled ones and %d heartbeats",
				len(tab.received(1))-bodies, len(tab.received(3))-polled, len(tab.received(0))-heartbeats)
		}

		tab.send(`{"Sub":1}`)
		tab.send(`{"Sub":3,"Path":"/v1/jobs"}`)
		if _, err := c.Up().StopJob(t.Context(), "web", api.StopRequest{}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		tab.shows(3, `"Status":"stopped"`, 20*time.Second)
		if len(tab.received(1)) != bodies {
			t.Error("a canceled subscription received a body")
		}
	})
}

func TestWatchWithoutLeader(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		survivor := c.follower()
		c.Submit(idleJob("default", "first"))
		token := c.serviceToken("ui", 0)
		tab := c.openTab(survivor, token, "/v1/jobs")
		tab.shows(1, "stale=false", time.Second)
		others := slices.DeleteFunc(slices.Clone(c.Servers), func(a *Agent) bool { return a == survivor })
		for _, a := range others {
			a.Crash()
		}
		tab.shows(1, "stale=true", replica.LeaderWait+time.Second)
		tab.shows(1, "first", 0)
		c.openTab(survivor, token, "/v1/jobs/first").shows(1, "stale=true", 500*time.Millisecond)
		time.Sleep(time.Minute)
		if got := tab.received(1); len(got) != 2 {
			t.Errorf("got %v, want one confirmed and one stale body", got)
		}

		others[0].Return()
		c.Leader()
		tab.shows(1, "stale=false", 2*time.Second)
		c.Submit(idleJob("default", "second"))
		tab.shows(1, "second", 2*time.Second)
	})
}

// TestWatchWithManyTabs opens more event streams than would be possible with plain requests.
func TestWatchWithManyTabs(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		const tabs, seconds, changesPerSecond = 100, 4, 50
		c := New(t, 1, 0)
		s := c.Leader()
		token := c.serviceToken("ui", 0)
		var all []*tab
		for range tabs {
			all = append(all, c.openTab(s, token, "/v1/jobs", "/v1/events?follow&tail=0&topic=job"))
		}
		all[tabs-1].shows(2, "Index", time.Second)
		reads, start := c.metric(s, "cube_reads_total"), time.Now()
		for i := range seconds * changesPerSecond {
			c.Submit(idleJob("default", fmt.Sprintf("job-%03d", i)))
			time.Sleep(time.Until(start.Add(time.Duration(i+1) * time.Second / changesPerSecond)))
		}
		time.Sleep(2 * time.Second)
		elapsed := int(time.Since(start) / time.Second)
		for _, tab := range all {
			tab.shows(1, fmt.Sprintf("job-%03d", seconds*changesPerSecond-1), 0)
			events := strings.Count(fmt.Sprint(tab.received(2)), `"Topic":"job"`)
			bodies, batches := len(tab.received(1)), len(tab.received(2))
			if events != seconds*changesPerSecond || bodies > elapsed+1 || batches > 4*elapsed+1 ||
				tab.bytes > 100<<10 {
				t.Fatalf("in %d s, a tab got %d events in %d batches, %d bodies and %d bytes", elapsed, events, batches,
					bodies, tab.bytes)
			}
		}
		reads = c.metric(s, "cube_reads_total") - reads
		if reads == 0 || reads > elapsed {
			t.Errorf("%d tabs caused %d reads in %d s", tabs, reads, elapsed)
		}
	})
}

func (c *Cluster) metric(a *Agent, name string) (value int) {
	c.t.Helper()
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: a.dialAPI}}).Get(
		"http://cube/v1/metrics")
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	if _, err := fmt.Sscan(rest, &value); err != nil {
		c.t.Fatalf("metric %s: %v", name, err)
	}
	return value
}

func TestAttackWatchOtherNamespaces(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		s := c.follower()
		paths := []string{"/v1/jobs", "/v1/events?follow", "/v1/jobs/hidden:web", "/v1/access/tokens", "/v1/secrets"}
		admin := c.openTab(s, c.serviceToken("admin", 0), paths...)
		viewer := c.openTab(s, c.issued(c.Up().CreateToken(t.Context(),
			api.TokenRequest{Name: "viewer", Role: api.RoleViewer, Namespace: "shop"}, api.WriteMeta{})), paths...)
		c.Submit(idleJob("hidden", "web"))
		c.Submit(idleJob("shop", "web"))
		admin.shows(1, "hidden:web", 2*time.Second)
		admin.shows(4, "viewer", 2*time.Second)
		viewer.shows(1, "shop:web", 2*time.Second)
		time.Sleep(time.Second)
		for sub := 1; sub <= 2; sub++ {
			got := fmt.Sprint(viewer.received(sub))
			if strings.Contains(got, "hidden") || !strings.Contains(got, "shop") {
				t.Errorf("%s: got %s", paths[sub-1], got)
			}
		}
		for sub := 3; sub <= 5; sub++ {
			viewer.shows(sub, "error=forbidden", 0)
		}
		c.audited("token.list", "token:viewer needs")

		revoke := api.RevokeRequest{Who: "token:viewer"}
		if _, err := c.Up().RevokeRoles(t.Context(), revoke, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		viewer.closes(time.Second)
		viewer.shows(0, "error=role_ended", 0)
	})
}

func TestAttackWatchSensitiveRoutes(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 1)
		c.NodesReady(1, time.Minute)
		c.Submit(two)
		id := c.Runs("web", 2, 10*time.Second)[0].ID
		tab := c.openTab(c.follower(), c.serviceToken("admin", 0))
		for i, path := range []string{
			"/v1/operator/snapshot", "/v1/secrets/db/value", "/v1/trust/recovery-key", `/v1/secrets/db"%2Fvalue`,
			"/v1/%73ecrets/db/value", "/v1/jobs/../secrets/db/value", "/v1/relay/n1/v1/worker/ping",
			"/v1/dispatch/poll", "/debug/pprof/heap", "/v1/metrics", "/v1/watch", "/v1/validate", "//cube/v1/jobs",
			"http://cube/v1/jobs", "x:/v1/jobs", "/v1/jobs\r\nA: b", "/v1/jobs?%zz",
			"/v1/peer/sessions", "/v1/allocations/" + id + "/logs?follow",
		} {
			for j, stream := range []bool{false, true} {
				sub := 2*i + j + 1
				tab.send(`{"Sub":%d,"Path":%q,"Stream":%v}`, sub, path, stream)
				tab.shows(sub, "body= stale=false lines=[] end=false error=invalid", time.Second)
			}
		}
	})
}

func TestAttackWatchTokens(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		s := c.Leader()
		for _, token := range []string{"", "x", c.userInvitation("alice")} {
			tab := c.openTab(s, token, "/v1/jobs")
			tab.closes(time.Second)
			if got := tab.received(0); len(got) != 1 || got[0].Error.Code != api.CodeUnauthenticated {
				t.Errorf("token %q: got %v", token, got)
			}
		}
		c.audited("authenticate", "invalid token")
		for range identity.FreeFailures {
			c.openTab(s, "guess").closes(2 * identity.FailureDelay)
		}
		if took := c.openTab(s, "guess").shows(0, "unauthenticated", time.Minute); took < identity.FailureDelay {
			t.Errorf("a guess was answered after %s", took)
		}

		revoked := c.openTab(s, c.serviceToken("revoked", 0), "/v1/jobs")
		expiring := c.openTab(s, c.serviceToken("expiring", 10*time.Second), "/v1/jobs")
		revoked.shows(1, "body=[]", time.Second)
		c.revokeTokens("revoked")
		revoked.closes(1500 * time.Millisecond)
		c.Submit(idleJob("default", "web"))
		expiring.shows(1, "web", 2*time.Second)
		expiring.closes(11 * time.Second)
	})
}

func TestAttackWatchProtocol(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		s := c.Leader()
		token := c.serviceToken("ui", 0)
		for _, options := range []websocket.DialOptions{
			{HTTPHeader: http.Header{"Origin": {"https://evil.test"}}},
			{HTTPHeader: http.Header{"Origin": {"https://cube:8080"}}},
			{HTTPHeader: http.Header{"Origin": {"https://evil.test"}}, Host: "evil.test"},
		} {
			if _, resp, _ := c.dialWatch(s, options); resp == nil || resp.StatusCode != http.StatusForbidden {
				t.Errorf("%+v: got %v", options, resp)
			}
		}
		for _, first := range []string{`{"Sub":1,"Path":"/v1/jobs"}`, "[",
			`{"Token":"` + token + `"}` + strings.Repeat(" ", 2000)} {
			tab := c.connectTab(s)
			go tab.record()
			tab.send("%s", first)
			tab.closes(time.Second)
		}
		for _, hostile := range []string{"", "null", "[]", `{"Sub":-1}`, `{"Sub":1e99}`, `{"Path":"/v1/jobs"}`, "\xff",
			`{"Sub":1,"Sub":2}`, `{"Token":"x"}`, strings.Repeat("[", 15000),
			strings.Repeat(" ", 20000) + `{"Sub":1}`} {
			tab := c.openTab(s, token)
			tab.send("%s", hostile)
			tab.closes(time.Second)
		}

		tab := c.openTab(s, token, slices.Repeat([]string{"/v1/jobs"}, 17)...)
		tab.shows(16, "body=[]", time.Second)
		tab.shows(17, "error=busy", time.Second)
		tab.send(`{"Sub":1}`)
		tab.send(`{"Sub":17,"Path":"/v1/jobs"}`)
		tab.shows(17, "body=[]", time.Second)
	})
}

func TestAttackWatchWithManySockets(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		s := c.Leader()
		silent := c.connectTab(s)
		go silent.record()
		for range 127 {
			go c.connectTab(s).record()
		}
		if _, resp, _ := c.dialWatch(s, websocket.DialOptions{}); resp == nil || resp.StatusCode != 429 {
			t.Errorf("one anonymous socket too many: got %v", resp)
		}
		silent.closes(6 * time.Second)
		time.Sleep(time.Second)

		token := c.serviceToken("ui", 0)
		for range 256 {
			c.openTab(s, token).shows(0, "error=: ", time.Second)
		}
		c.openTab(s, token).shows(0, "error=busy", time.Second)
		c.openTab(s, c.serviceToken("other", 0), "/v1/jobs").shows(1, "body=[]", time.Second)
	})
}

func TestWatchWithSlowClient(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 0)
		s, token := c.Leader(), c.serviceToken("ui", 0)
		submit := func(version int) { // random values, so that a few bodies fill the connection's buffer
			var env strings.Builder
			for i := range 100 {
				value := make([]byte, 300)
				rand.Read(value)
				fmt.Fprintf(&env, "V%d = \"%x\"\n", i, value)
			}
			c.Submit(fmt.Sprintf("task \"web\" {\n image = \"x:%d\"\n count = 0\n env {\n%s}\n}\n", version, &env))
		}
		submit(0)
		fast, slow, stalled := c.openTab(s, token, "/v1/jobs/web"), c.connectTab(s), c.connectTab(s)
		for _, tab := range []*tab{slow, stalled} {
			tab.send(`{"Token":%q}`, token)
			for sub := 1; sub <= 16; sub++ {
				tab.send(`{"Sub":%d,"Path":"/v1/jobs/web"}`, sub)
			}
		}
		for version := 1; version <= 10; version++ {
			submit(version)
			fast.shows(1, fmt.Sprintf(`"x:%d"`, version), 2*time.Second)
		}
		go slow.record()
		for sub := 1; sub <= 16; sub++ {
			slow.shows(sub, `"x:10"`, time.Second)
			if len(slow.received(sub)) > 3 {
				t.Errorf("%d bodies were queued for subscription %d", len(slow.received(sub)), sub)
			}
		}
		time.Sleep(time.Minute)
		go stalled.record()
		stalled.closes(time.Second)
	})
}
