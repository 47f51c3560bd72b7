package command

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client"
)

// taskWithPort returns a task with one port. Semicolons separate the port's settings.
func taskWithPort(name, port, more string) string {
	return fmt.Sprintf("task %q {\ndriver = \"fake\"\nport \"p\" {\ncheck = false\n%s\n}\n%s\n}", name,
		strings.ReplaceAll(port, ";", "\n"), more)
}

func TestPublicDatabaseNeedsConsentOnce(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, taskWithPort("db", `to = 5432; static = 15432; address = "::1"`, ""))
		u.shows("Port: [::1]:15432 -> db:5432 (only on ")
		const public = "to = 5432; static = 15432; public = true"
		u.runs(1, taskWithPort("db", public, ""), "-accept-public", "3306")
		u.complains("PostgreSQL's port 5432", "-accept-public 5432")
		u.runs(0, taskWithPort("db", public, ""), "-accept-public", "5432")
		u.runs(0, taskWithPort("db", public, `env { A = "b" }`))
		u.types(0, "status", "db")
		u.shows(":15432 -> db:5432 (public)")
	})
}

func TestExposedDatabaseNeedsConsentOnce(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(1, taskWithPort("db", "to = 5432", `expose "15000" {}`))
		u.complains("PostgreSQL's port 5432", "'from'", "-accept-public 5432")
		u.runs(1, taskWithPort("db", "to = 80", `expose "6379" { from = ["0.0.0.0/0"] }`))
		u.complains("-accept-public 6379")
		u.runs(0, taskWithPort("db", "to = 5432", `expose "15000" { from = ["10.0.0.0/8"] }`), "-detach")
		u.runs(1, taskWithPort("db", "to = 5432", `expose "15000" {}`), "-accept-public", "5432")
		u.complains("15000/tcp loses its 'from'", "-drop-restrictions")
		u.runs(0, taskWithPort("db", "to = 5432", `expose "15000" {}`), "-accept-public", "5432", "-drop-restrictions",
			"-detach")
		u.runs(0, taskWithPort("db", "to = 5432", "count = 2\n"+`expose "15000" {}`), "-detach")
	})
}

func TestDroppingARestrictionNeedsConsent(t *testing.T) {
	withCluster(t, 1, func(u user) {
		const open, closed = `route "a.localhost" {}`, `route "a.localhost" { from = ["10.0.0.0/8"] }`
		u.runs(0, taskWithPort("web", "", closed), "-detach")
		moved := taskWithPort("web", "", "") + "\n" + taskWithPort("other", "", open)
		for _, file := range []string{taskWithPort("web", "", open), moved} {
			u.runs(1, file, "-detach")
			u.complains("a.localhost loses its", "-drop-restrictions")
		}
		u.runs(0, taskWithPort("web", "", open), "-detach", "-drop-restrictions")
		u.runs(0, taskWithPort("web", "", "count = 2\n"+open), "-detach")
	})
}

func TestRangeHoldsAllItsPorts(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, taskWithPort("rtp", `static = 20000; count = 4000; protocol = "udp"; public = true`, ""))
		u.shows(":20000-23999 -> rtp:20000-23999/udp (public)")
		u.runs(1, taskWithPort("shop:web", `protocol = "udp"`, `expose "21000" {}`))
		u.complains(`21000/udp is a static port of job "rtp"`)
		u.runs(0, taskWithPort("next", "static = 24000", ""))
		last := taskWithPort("last", "static = 23999", "")
		u.runs(2, last)
		u.types(0, "stop", "rtp")
		u.idles(time.Minute)
		u.runs(0, last)
	})
}

type webEdge struct{ unprotectedEdge }

func (webEdge) Fingerprint(n *api.Node) { n.Edge = &api.EdgeInfo{HTTPPort: 80, HTTPSPort: 443} }

func TestPort80AvoidsAnEdgeWithRoutes(t *testing.T) {
	withCluster(t, 2, func(u user) {
		u.c.Clients[0].RestartWith(func(cfg *client.Config) { cfg.EdgeProcess = webEdge{} })
		u.idles(time.Minute)
		u.runs(0, taskWithPort("web", "", `route "web.localhost" {}`))
		u.runs(0, taskWithPort("proxy", "static = 80; public = true", ""))
		u.runs(2, taskWithPort("proxy", "static = 80; public = true", "count = 2"))
		u.types(0, "task", "explain", "proxy")
		u.shows("held by the node's edge")
	})
}
