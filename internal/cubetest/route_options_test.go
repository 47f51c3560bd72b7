package cubetest

import (
	"context"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client"
	"cube/internal/lib/rpc"
)

func TestRoutePasswordReachesEdges(t *testing.T) {
	withTables(t, "", func(t *testing.T, c *Cluster, edge, _ *nodeTable) {
		a := c.Clients[0]
		set := func(value string) rpc.PasswordVerifier {
			_, err := c.Up().SetSecret(t.Context(), "site", []byte(value), api.WriteMeta{})
			a.check(err)
			time.Sleep(time.Second)
			return edge.Certificates().Passwords["site"]
		}
		allow := func(allowed bool) {
			_, err := c.Up().SetEdgePermission(t.Context(), a.Name, api.EdgePermission{Allowed: allowed}, api.WriteMeta{})
			a.check(err)
		}
		allow(false)
		set("unused")
		c.Submit(strings.Replace(routedTask("web", 3, ""), `tls = "off"`, `password = secret("site")`, 1))
		if set("denied").Hash != nil {
			t.Error("a node got a verifier without the edge permission")
		}
		allow(true)
		if !set("first\n").Accepts("first") || !set("second").Accepts("second") || set("\n").Hash != nil {
			t.Error("the edge doesn't follow the secret")
		}
		time.Sleep(time.Minute)
		status, _, err := c.Up().Job(t.Context(), "web", api.Query{})
		a.check(err)
		if problem := status.Routes[0].Problem; len(status.Allocations) != 3 || !strings.Contains(problem, "empty") {
			t.Errorf("%d instances, problem %q; want the first 3, and an empty password", len(status.Allocations), problem)
		}
	})
}

func TestAccessLogContinuesAtItsCursor(t *testing.T) {
	withTables(t, "", func(t *testing.T, c *Cluster, edge, _ *nodeTable) {
		a := c.Clients[0]
		a.check(a.Stop())
		a.cfg.Client.Customize = func(cfg *client.Config) {
			cfg.Edge, cfg.EdgeProcess = edge, edge
			cfg.AccessLog = func(_ context.Context, q *rpc.AccessLogQuery) (*rpc.AccessLog, error) {
				return &rpc.AccessLog{Requests: []api.LoggedRequest{{Time: q.After.Add(1), Path: "/\x1b"}}}, nil
			}
		}
		a.Start()
		time.Sleep(time.Minute)
		q := api.AccessLogQuery{Host: "web.example.com"}
		for i := range 2 {
			log, err := c.Up().AccessLog(t.Context(), "web", q)
			a.check(err)
			if r := log.Requests; len(r) != 1 || r[0].Time.Nanosecond() != i+1 || r[0].Path != "/ " || r[0].Edge != a.Name {
				t.Fatalf("read %d: %+v", i, log)
			}
			q.Cursor = log.Cursor
		}
	})
}
