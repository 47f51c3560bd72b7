package command

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client"
	"cube/internal/model"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func databaseWith(allow string) string {
	return fakeTask("db", "port \"sql\" {\nat = 5432\ncheck = false\n"+allow+"\n}")
}

// refuseFunc makes the node report that a job's first instance has failed three times to reach a target.
type refuseFunc func(job string, kind api.RefusalKind, name string, port uint16)

// withRefusals runs a test on a cluster with the jobs db, web and billing:reports.
func withRefusals(t *testing.T, test func(u user, c *cubetest.Cluster, refuse refuseFunc)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.New(t, 3, 1)
		c.NodesReady(1, time.Minute)
		reports := make(chan []model.Refusal)
		c.Clients[0].RestartWith(func(cfg *client.Config) {
			cfg.AwaitRefusals = func(ctx context.Context) (list []model.Refusal, _ error) {
				select {
				case list = <-reports:
				case <-ctx.Done():
				}
				return list, nil
			}
		})
		c.NodesReady(1, time.Minute)
		u := user{newTerminal(t, c.Up()), c}
		u.runs(0, databaseWith("")+fakeTask("web", ""))
		u.runs(0, fakeTask("reports", ""), "-namespace", "billing")
		test(u, c, func(job string, kind api.RefusalKind, name string, port uint16) {
			reports <- []model.Refusal{{Caller: api.SlotName{Job: job, Task: api.ShortName(job)}, Count: 3,
				RefusedTarget: model.RefusedTarget{Kind: kind, Name: name, Port: port}}}
			reports <- nil // is taken once the server has answered
		})
	})
}

func TestRefusalIsShownUntilItIsAllowed(t *testing.T) {
	withRefusals(t, func(u user, _ *cubetest.Cluster, refuse refuseFunc) {
		instance := u.job("db").Allocations[0].ID
		u.runs(0, databaseWith("allow = []"))
		if d := api.DiffJobs(nil, u.job("db").Job); !strings.Contains(asJSON(d), `"New":"[]"`) {
			u.t.Errorf("the diff lacks the empty list: %s", asJSON(d))
		}
		refuse("web", api.RefusedPort, "db.db", 5432)
		screens := [][]string{{"status"}, {"status", "web"}, {"status", "db"}, {"cluster", "status"}}
		for _, args := range screens {
			u.types(0, args...)
			u.shows(`web[0] was refused by db:5432 (3 times): add "web" to allow in port "sql" of task "db"`)
		}
		u.runs(0, databaseWith(`allow = ["web", "wbe", "other:job"]`))
		u.complains(`allows "wbe"`)
		u.neverShows("other:job")
		for _, args := range screens {
			u.types(0, args...)
			u.neverShows("refused")
		}
		if all := u.job("db").Allocations; len(all) != 1 || all[0].ID != instance || all[0].Restarts > 0 {
			u.t.Errorf("the instance was restarted: %s", asJSON(all))
		}
	})
}

func asJSON(v any) string {
	b, _ := json.Marshal(v)
	return string(b)
}

func TestEachKindOfRefusalHasAFix(t *testing.T) {
	withRefusals(t, func(u user, c *cubetest.Cluster, refuse refuseFunc) {
		refuse("web", api.RefusedPort, "db.db", 80)
		refuse("web", api.RefusedNeighbor, "db.db", 81)
		refuse("web", api.RefusedAddress, c.Clients[0].IP, uint16(u.job("db").Allocations[0].Ports[0].Host))
		refuse("web", api.RefusedMetadata, "169.254.169.254", 80)
		for _, word := range []string{"dbb", "web", "cache", "db", "forged\ntext"} {
			refuse("web", api.UnresolvedWord, word, 0)
		}
		u.types(0, "status", "web")
		u.shows(`connect to port 5432, or add port "p80" { to = 80 }`, "and connect to db:81",
			"connect to db:5432 instead", "metadata = true", `"dbb" (3 times): did you mean "db"?`,
			`add a port block to task "web"`, `"cache" (3 times): no service has this name`)
		u.neverShows(`resolve "db"`)
		u.neverShows("forged")

		for port := range uint16(30) {
			refuse("web", api.RefusedPort, "db.db", 1000+port)
		}
		if all := u.job("web").Refusals; len(all) > 10 || !strings.Contains(asJSON(all), "metadata") {
			u.t.Errorf("after a scan: %v", all)
		}
		u.runs(0, fakeTask("web", `env { FIXED = "yes" }`))
		u.hasNoProblems()

		u.runs(0, fakeTask("absent", "count = 0"))
		refuse("absent", api.UnresolvedWord, "dbb", 0) // The node has no such instance.
		u.hasNoProblems()

		refuse("db", api.UnresolvedWord, "cache", 0)
		u.idles(11 * time.Minute)
		u.hasNoProblems()
	})
}

func TestRefusalEndsWithAChangedSecret(t *testing.T) {
	withRefusals(t, func(u user, _ *cubetest.Cluster, refuse refuseFunc) {
		u.stdin.WriteString("postgres://dbb")
		u.types(0, "secret", "set", "url")
		u.runs(0, fakeTask("app", `env { URL = secret("url") }`))
		refuse("app", api.UnresolvedWord, "dbb", 0)
		u.types(0, "status", "app")
		u.shows(`did you mean "db"?`)

		u.stdin.WriteString("postgres://db")
		u.types(0, "secret", "set", "url")
		u.idles(time.Minute)
		u.hasNoProblems()
	})
}

func TestRefusalsKeepNamespacesApart(t *testing.T) {
	withRefusals(t, func(u user, c *cubetest.Cluster, refuse refuseFunc) {
		refuse("billing:reports", api.RefusedPort, "db.db", 5432)
		refuse("billing:reports", api.UnresolvedWord, "db", 0)
		u.types(0, "status", "billing:reports")
		u.shows(`add allow = ["*/*", "billing:reports"] to port "sql"`, "no service has this name")
		caller := user{newTerminal(u.t, c.ViewerOf("billing")), c}
		callee := user{newTerminal(u.t, c.ViewerOf("default")), c}
		caller.types(0, "status", "billing:reports")
		caller.shows(`ask its owners to add "billing:reports"`)
		caller.neverShows("sql")
		caller.neverShows("db.default")
		callee.types(0, "status", "db")
		callee.shows("a task in another namespace was refused")
		callee.neverShows("billing")
		callee.types(0, "cluster", "status")
		callee.neverShows("refused")
	})
}

func TestHintsStayInTheCallersNamespace(t *testing.T) {
	withRefusals(t, func(u user, _ *cubetest.Cluster, refuse refuseFunc) {
		shop := "job \"shop\" {\n" + databaseWith(`allow = ["*/*"]`) + "\n}\n"
		u.runs(0, shop)
		u.runs(0, shop, "-namespace", "billing")
		u.shows("Internal: shop.cube.internal:5432")
		refuse("billing:reports", api.RefusedPort, "db.shop", 5432)
		refuse("billing:reports", api.UnresolvedName, "db", 0) // Only the default namespace has that job.
		u.types(0, "status", "billing:reports")
		u.shows(`another namespace: use "shop"`, `did you mean "shop"?`)
		u.neverShows("allow")
		u.types(0, "service", "-namespace", "billing", "db.shop.cube.internal")
		u.shows("billing:shop/db")
	})
}

func TestFailedRunShowsItsRefusals(t *testing.T) {
	withRefusals(t, func(u user, _ *cubetest.Cluster, refuse refuseFunc) {
		time.AfterFunc(5*time.Second, func() { refuse("app", api.UnresolvedWord, "dbb", 0) })
		u.runs(2, fakeTask("app", "type = \"batch\"\nconfig {\nrun_for = \"10s\"\nexit_code = 1\n}"))
		u.shows(`did you mean "db"?`)
	})
}

type unprotectedEdge struct{ client.EdgeProcess }

func (unprotectedEdge) UsesPort(string, int, bool) bool { return false }

func (unprotectedEdge) Fingerprint(n *api.Node) { n.Attributes[api.AttributeUnprotected] = "true" }

func TestAllowNeedsANodeThatEnforcesIt(t *testing.T) {
	withRefusals(t, func(u user, c *cubetest.Cluster, _ refuseFunc) {
		u.types(0, "stop", "db")
		c.Clients[0].RestartWith(func(cfg *client.Config) { cfg.EdgeProcess = unprotectedEdge{} })
		u.idles(time.Minute)
		u.runs(2, databaseWith("allow = []"))
		u.shows(`the only node can't enforce a port's "allow"`)
		u.runs(0, databaseWith(`allow = ["*"]`))
	})
}

func TestServiceShowsItsAddressAndCallers(t *testing.T) {
	withRefusals(t, func(u user, _ *cubetest.Cluster, _ refuseFunc) {
		u.types(0, "service", "db")
		u.shows("Address = 10.83.")
		u.shows("this namespace (sql)")
		u.runs(0, databaseWith(`allow = ["web"]`))
		u.types(0, "service", "db")
		u.shows("this job, web (sql)")
	})
}
