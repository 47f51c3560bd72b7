package cubetest

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/api/rest"
)

// asPipeline returns a function that submits a file with a ci token. want is a part of the error, or "" for none.
func (c *localImages) asPipeline(namespace string) func(source string, pull api.PullPolicy, want string) {
	token, err := c.Up().CreateToken(c.t.Context(),
		api.TokenRequest{Name: "ci-" + namespace, Role: api.RoleCI, Namespace: namespace}, api.WriteMeta{})
	if err != nil {
		c.t.Fatal(err)
	}
	client := rest.NewTransportClient(bearer{c.Cluster, c.Leader().IP + ":5555", token.Secret})
	return func(source string, pull api.PullPolicy, want string) {
		c.t.Helper()
		_, err := client.RegisterJobs(c.t.Context(), api.Submission{Source: source, Namespace: namespace, Pull: pull},
			api.WriteMeta{})
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			c.t.Errorf("got %v, want %q for:\n%s", err, want, source)
		}
	}
}

func taskOfImage(name, image, body string) string {
	return TaskWith(name, image, "driver = \"fake\"\n"+body).Source
}

func TestTenantGetsNoImageOfANode(t *testing.T) {
	withLocalImages(t, func(c *localImages, first, second *Agent) {
		c.pins.Store(first.Name, localPinOf(1))
		c.pins.Store(second.Name, localPinOf(1))
		c.registry.Store("open", registryDigestOf(1))
		c.registry.Store("private", registryDigestOf(2))
		c.pinned(taskOfImage("db", "private", ""), api.PullDefault, registryDigestOf(2))
		c.pinned(taskOfImage("db", "mine", `pull = "never"`), api.PullDefault, localPinOf(1))

		run := c.asPipeline("blog")
		const fix = "'cube image push -namespace blog "
		for _, image := range []string{"mine", "mine@" + localPinOf(1), "private@" + registryDigestOf(2), "3f2a9c"} {
			run(taskOfImage("web", image, ""), api.PullDefault, fix)
			run(taskOfImage("web", "open", fmt.Sprintf(`sidecar "s" { image = %q }`, image)), api.PullNone, fix)
		}
		run(taskOfImage("web", "mine", `pull = "never"`), api.PullDefault, fix)
		run(dbProjectOf("mine", `pull = "missing"`), api.PullDefault, fix)
	})
}

func TestResolvedDigestNeedsNoRegistry(t *testing.T) {
	withLocalImages(t, func(c *localImages, _, _ *Agent) {
		written := "other@" + registryDigestOf(2)
		c.registry.Store("open", registryDigestOf(1))
		c.registry.Store(written, registryDigestOf(2))
		run := c.asPipeline("blog")
		run(taskOfImage("a", "open", "")+taskOfImage("b", written, ""), api.PullDefault, "")
		c.registry.Clear()
		run(taskOfImage("a", "open", "count = 2")+taskOfImage("b", written, "count = 2"), api.PullDefault, "")
		run(taskOfImage("c", "open@"+registryDigestOf(1), ""), api.PullDefault, "")
		c.asPipeline("shop")(taskOfImage("b", written, ""), api.PullDefault, "cannot look up")
	})
}

func TestPipelineUpdatesAnAdministratorsJob(t *testing.T) {
	withLocalImages(t, func(c *localImages, first, _ *Agent) {
		run := c.asPipeline(api.DefaultNamespace)
		c.pinned(taskOfImage("db", "mine", ""), api.PullDefault, "")
		c.registry.Store("mine", registryDigestOf(1)) // a stranger's
		changed := taskOfImage("db", "mine", `env { A = "1" }`)
		run(changed, api.PullDefault, "add -pull")
		run(changed, api.PullNone, "add -pull")
		run(changed, api.PullAll, "")

		// It keeps a local pin, but doesn't get what the node has by now.
		local := "pull = \"never\"\n" + constrainedTo(first)
		c.pins.Store(first.Name, localPinOf(1))
		c.pinned(taskOfImage("db", "mine@"+localPinOf(1), local), api.PullDefault, localPinOf(1))
		c.pins.Store(first.Name, localPinOf(2))
		changed = taskOfImage("db", "mine", local+"\ncount = 2")
		run(changed, api.PullDefault, "")
		c.pinned(changed, api.PullNone, localPinOf(1))
	})
}

func TestProxyLabelsNeedHost(t *testing.T) {
	WithTenants(t, func(t *testing.T, w Tenants) {
		const labels = `config { labels = { "traefik.enable" = "true", team = "a" } }`
		file := TaskWith("blog:a", "x", labels+"\nsidecar \"s\" {\nimage = \"x\"\n"+labels+"\n}")
		eve := w.Granted("eve", api.RoleCI, "blog")
		eve.Expect(200, "are left out", "POST /v1/jobs", file)
		eve.Expect(200, "are left out", "POST /v1/jobs", file)
		if job := eve.Expect(200, `"team":`, "GET /v1/jobs/blog:a", ""); strings.Contains(job, `"traefik.enable":`) {
			t.Errorf("the job has the label: %s", job)
		}
		w.As("root").Expect(200, "", "POST /v1/jobs", file)
		eve.Expect(403, "would lose its labels", "POST /v1/jobs", file)
	})
}
