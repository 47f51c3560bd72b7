package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

func TestIngressOnlyChangesWithRoutes(t *testing.T) {
	c := newCluster(t)
	c.ok(submitRouted("web", "a.test"))
	before := c.m.Snapshot()
	update := submitRouted("web", "a.test")
	update.Jobs[0].Tasks[0].Image = "v2"
	c.ok(update)
	c.ok(&ScaleJob{Name: "web", Count: 7})
	c.ok(submitRouted("db"))
	equal(t, "version", c.m.Snapshot().Ingress().Version, before.Ingress().Version)
	stopped := c.ok(&StopJob{Name: "web"})
	equal(t, "version after a stop", c.m.Snapshot().Ingress().Version, stopped.Index)
	equal(t, "the route is marked as stopped", c.m.Snapshot().Ingress().Routes[0].Stopped, true)
	equal(t, "routes in the old snapshot", len(before.Ingress().Routes), 1)
}

// routed adds routes to a task. Numbers become exposed ports.
func routed(patterns ...string) func(*api.Task) {
	return func(t *api.Task) {
		for _, p := range patterns {
			if n, err := strconv.Atoi(p); err == nil {
				t.Exposes = append(t.Exposes, api.Expose{Listen: n})
			} else {
				t.Routes = append(t.Routes, api.NewRoute(p))
			}
		}
	}
}

func submitRouted(name string, patterns ...string) *RegisterJobs {
	j := testJob(name, api.JobService, 1)
	routed(patterns...)(j.Tasks[0])
	return &RegisterJobs{Jobs: []*api.Job{j}}
}

func together(a, b *RegisterJobs) *RegisterJobs {
	return &RegisterJobs{Jobs: append(a.Jobs, b.Jobs...)}
}

func TestRouteHasOneOwner(t *testing.T) {
	for _, claim := range []string{"a.test", "a.test/x", "5432"} {
		c := newCluster(t)
		c.refused(api.CodeConflict, together(submitRouted("web", claim), submitRouted("blog", claim)))
		c.ok(submitRouted("web", claim))
		if err := c.m.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
			t.Fatal(err)
		}
		c.refusedSaying(api.CodeConflict, `job "web"`, submitRouted("blog", claim))

		c.ok(together(submitRouted("blog", claim), submitRouted("web")))
		c.refusedSaying(api.CodeConflict, `job "blog"`, &RevertJob{Name: "web", To: "1"})

		c.ok(&StopJob{Name: "blog"})
		c.ok(&RevertJob{Name: "web", To: "1"})
		c.refused(api.CodeConflict, submitRouted("blog", claim))
		c.refused(api.CodeConflict, &RevertJob{Name: "blog", To: api.VersionCurrent})
		c.refused(api.CodeConflict, &RestartJob{Name: "blog"})
	}
}

func TestRouteHostBelongsToOneNamespace(t *testing.T) {
	for _, pair := range [][2]string{{"a.test", "a.test/x"}, {"*.a.test", "b.a.test/x"}, {"b.a.test", "*.a.test"}} {
		c := newCluster(t)
		c.ok(submitRouted("shop:web", pair[0]))
		c.refusedSaying(api.CodeConflict, "cannot share a host", submitRouted("blog:web", pair[1]))
		c.ok(submitRouted("shop:api", pair[1]))
		c.ok(submitRouted("blog:web", "c.b.a.test")) // A wildcard only matches one label.
	}
	c := newCluster(t)
	c.ok(submitRouted("shop:web", "*.a.test"))
	c.refused(api.CodeConflict,
		together(submitRouted("shop:api", "b.a.test", "c.a.test"), submitRouted("blog:web", "d.a.test")))
}

func TestStoppedJobKeepsItsHosts(t *testing.T) {
	for _, pair := range [][2]string{{"a.test", "a.test/x"}, {"*.a.test", "b.a.test"}, {"b.a.test", "*.a.test"}} {
		for _, release := range []Body{&Reap{Jobs: []string{"shop:web"}}, submitRouted("shop:web"),
			together(submitRouted("shop:web"), submitRouted("blog:web", pair[1]))} {
			c := newCluster(t)
			c.ok(submitRouted("shop:web", pair[0]))
			c.ok(&StopJob{Name: "shop:web"})
			c.refusedSaying(api.CodeConflict, "stopped job", submitRouted("blog:web", pair[1]))
			c.ok(release)
			c.ok(submitRouted("blog:web", pair[1]))
		}
	}
}

func TestAssignedHostsAreReserved(t *testing.T) {
	c := newCluster(t)
	c.ok(submitRouted("old", "old.b.test"))
	c.ok(&SetQuota{"shop", api.Quota{Hosts: &[]string{"shop.a.test", "*.b.test"}}})
	c.ok(&SetQuota{"blog", api.Quota{Hosts: &[]string{"x.b.test"}}})
	previews := api.Quota{Previews: new(int64(1)), PreviewDomain: "pr.b.test"}
	c.ok(&SetQuota{"review", previews})
	c.refusedSaying(api.CodeConflict, "another domain", &SetQuota{"other", previews})
	for job, hosts := range map[string][]string{
		"web":      {"shop.a.test/x", "*.a.test", "y.z.b.test", "*.z.b.test"},
		"shop:web": {"x.b.test", "*.b.test", "1-web.pr.b.test", "*.pr.b.test"},
	} {
		for _, host := range hosts {
			c.refusedSaying(api.CodeConflict, "is reserved", submitRouted(job, host))
		}
	}
	c.ok(submitRouted("shop:web", "shop.a.test", "y.b.test"))
	c.ok(submitRouted("blog:web", "x.b.test"))
	c.ok(submitRouted("review--1:web", "1-web.pr.b.test"))
	c.ok(&StopJob{Name: "old"})
	c.ok(submitRouted("old", "old.b.test", "b.test"))
}

func TestRouteTakenBeforeAutoRevert(t *testing.T) {
	c := newCluster(t)
	c.ok(submitRouted("web", "a.test"))
	c.judge(model.StepSucceed, "")
	c.deploy("v2", autoRevert)
	c.ok(submitRouted("blog", "a.test"))
	d := c.judge(model.StepFail, "web[0] failed")
	equal(t, "status", d.Status, api.DeploymentFailed)
	equal(t, "explained", reason.Has(d.Reason, reason.RevertRouteLost), true)
}

func TestAutoRevertTakesNoSiteOffline(t *testing.T) {
	c := newCluster(t)
	c.ok(submitRouted("web", "a.test"))
	c.judge(model.StepSucceed, "")
	c.ok(&ScaleJob{Name: "web", Count: 0})
	next := submitRouted("web", "a.test")
	next.Jobs[0].Tasks[0].Update.AutoRevert = true
	c.ok(next)
	d := c.judge(model.StepFail, "web[0] failed")
	equal(t, "status", d.Status, api.DeploymentFailed)
	equal(t, "explained", reason.Has(d.Reason, reason.RevertOffline), true)
}

func TestHostIsKeptUntilADeploymentSucceeds(t *testing.T) {
	c := newCluster(t)
	c.ok(submitRouted("web", "a.test"))
	c.judge(model.StepSucceed, "")
	c.deploy("v2", autoRevert)
	c.ok(&SetQuota{"blog", api.Quota{Hosts: &[]string{"a.test"}}})
	c.refusedSaying(api.CodeConflict, "until a deployment", submitRouted("blog:web", "a.test"))
	equal(t, "status", c.judge(model.StepFail, "web[0] failed").Status, api.DeploymentReverted)
	c.deploy("v3", func(u *api.Update) { u.AutoRevert = false })
	c.judge(model.StepFail, "web[0] failed")
	c.refusedSaying(api.CodeConflict, "until a deployment", submitRouted("blog:web", "a.test"))
	c.deploy("v4")
	c.judge(model.StepSucceed, "")
	c.ok(submitRouted("blog:web", "a.test"))
}

func TestRouteHostLimit(t *testing.T) {
	c := newCluster(t)
	limit := func(hosts ...string) Body {
		return &SetQuota{"shop", api.Quota{Hosts: new(append([]string{}, hosts...))}}
	}
	c.ok(submitRouted("shop:old", "old.test"))
	c.refused(api.CodeInvalid, limit("*a.test"))
	c.ok(limit("b.test", "*.a.test"))
	c.ok(submitRouted("shop:web", "b.test/x", "x.y.a.test", "*.a.test", "5432"))
	c.ok(submitRouted("shop:old", "old.test", "b.test"))
	for _, host := range []string{"a.test", "evila.test", "x.b.test", "*.b.test", "old.test/x"} {
		c.refused(api.CodeForbidden, submitRouted("shop:new", host))
	}
	c.ok(limit())
	if err := c.m.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	c.refused(api.CodeForbidden, submitRouted("shop:new", "new.a.test"))
	c.ok(limit(api.AnyHost))
	c.ok(submitRouted("shop:new", "new.test"))
}

func TestRouteSizeIsLimited(t *testing.T) {
	large := func(job string) *RegisterJobs { // 2.4 MB, since JSON needs six bytes for each "<"
		b := submitRouted(api.ShortName(job))
		b.Jobs[0].Name = job
		for i := range 100 {
			r := api.NewRoute(fmt.Sprintf("%s.test/%d", api.ShortName(job), i))
			r.Headers = map[string]string{"Link": strings.Repeat("<", 4000)}
			b.Jobs[0].Tasks[0].Routes = append(b.Jobs[0].Tasks[0].Routes, r)
		}
		return b
	}
	s := newState()
	submit := func(name string) error {
		return s.apply(s.index+1, &Command{Body: large(name)}).Err
	}
	s.apply(1, &Command{Body: &InitCluster{ClusterID: "c"}})
	for _, name := range []string{"a", "a", "b:b", "c:c", "d:d", "e:e"} {
		equal(t, name, submit(name), nil)
	}
	equal(t, "the last that fits", submit("x"), nil)
	equal(t, "a full cluster", api.CodeOf(submit("g:g")), api.CodeConflict)
}

// restricted restricts those routes of a submission that have the given patterns.
func restricted(b *RegisterJobs, patterns ...string) *RegisterJobs {
	routes := b.Jobs[0].Tasks[0].Routes
	for i := range routes {
		if slices.Contains(patterns, routes[i].Pattern()) {
			routes[i].From = []string{"10.0.0.0/8"}
		}
	}
	return b
}

// restrictions returns the patterns of the restricted routes that edges get.
func (c *cluster) restrictions() string {
	var patterns []string
	for _, r := range c.m.Snapshot().Ingress().Routes {
		if r.Restricted() {
			patterns = append(patterns, r.Pattern())
		}
	}
	return strings.Join(patterns, " ")
}

func TestRestrictionOutlastsAStop(t *testing.T) {
	c := newCluster(t)
	admin := restricted(submitRouted("admin", "a.test/admin"), "a.test/admin")
	for i := range 90 { // more than maxStoppedRouteBytes
		r := api.NewRoute(fmt.Sprintf("large.test/%d", i))
		r.Headers = map[string]string{"Link": strings.Repeat("<", 4000)}
		admin.Jobs[0].Tasks[0].Routes = append(admin.Jobs[0].Tasks[0].Routes, r)
	}
	c.ok(admin)
	c.ok(&ScaleJob{Name: "admin", Count: 0})
	equal(t, "scaled to 0", c.restrictions(), "a.test/admin")
	c.ok(&StopJob{Name: "admin"})
	equal(t, "stopped", c.restrictions(), "a.test/admin")
	web := submitRouted("web", "a.test")
	web.Jobs[0].Tasks[0].Routes[0].TLS = api.RouteTLSOff
	c.ok(web)
	equal(t, "beside a route with another TLS setting", c.restrictions(), "a.test/admin")
	c.ok(submitRouted("web", "a.test", "a.test/admin"))
	equal(t, "after another job took the route", c.restrictions(), "")
}

func TestRollbackKeepsRestrictions(t *testing.T) {
	for name, test := range map[string]struct {
		task, port, restrict, want string
		refusal                    reason.Code
	}{
		"the same route":        {restrict: "a.test", want: "a.test"},
		"a renamed task":        {task: "new", restrict: "a.test", want: "a.test"},
		"a new path":            {restrict: "a.test/x", want: "a.test/x"},
		"on another job's host": {restrict: "b.test/x", want: "b.test/x"},
		"on a new host":         {task: "new", restrict: "c.test"},
		"a new task's path":     {"new", "", "a.test/x", "a.test/x", reason.RevertOpensPath.Code()},
		"a new port's path":     {"", "new", "a.test/x", "a.test/x", reason.RevertOpensPath.Code()},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.ok(together(submitRouted("web", "a.test"), submitRouted("blog", "b.test")))
			c.judge(model.StepSucceed, "")
			stable := c.m.Snapshot().Job("web").Tasks[0]
			update := restricted(submitRouted("web", "a.test", "a.test/x", "b.test/x", "c.test"), test.restrict)
			task := update.Jobs[0].Tasks[0]
			task.Name = cmp.Or(test.task, task.Name)
			task.Routes[1].Port = test.port
			task.Image = "broken"
			autoRevert(&task.Update)
			c.ok(update)
			equal(t, "during the deployment", c.restrictions(), test.restrict)
			d := c.judge(model.StepFail, "web[0] failed")
			equal(t, "afterwards", c.restrictions(), test.want)
			equal(t, "rolled back", c.m.Snapshot().Job("web").Tasks[0].Image == stable.Image, test.refusal == "")
			equal(t, "explained", test.refusal == "" || reason.Has(d.Reason, test.refusal), true)
			equal(t, "the stable version is unchanged", len(stable.Routes) == 1 && !stable.Routes[0].Restricted(), true)
		})
	}
}

func TestRevertKeepsTheRestrictionsOfItsWholeRun(t *testing.T) {
	c := newCluster(t)
	run := func(image string, blog *RegisterJobs) {
		web := submitRouted("web", "a.test")
		web.Jobs[0].Tasks[0].Image = image
		blog.Jobs[0].Tasks[0].Image = image
		c.ok(together(web, blog))
	}
	run("old", submitRouted("blog", "b.test"))
	run("new", restricted(submitRouted("blog", "b.test"), "b.test"))
	c.ok(&RevertJob{Name: "web", To: "1"})
	equal(t, "the other job's image", c.m.Snapshot().Job("blog").Tasks[0].Image, "old")
	equal(t, "after the revert", c.restrictions(), "b.test")
	c.ok(&RevertJob{Name: "blog", To: "1", DropRestrictions: true})
	equal(t, "on request", c.restrictions(), "")
}

func TestRevertThatWouldOpenAPathIsRefused(t *testing.T) {
	c := newCluster(t)
	c.ok(submitRouted("web", "a.test"))
	update := restricted(submitRouted("web", "a.test", "a.test/x"), "a.test/x")
	update.Jobs[0].Tasks[0].Name = "new"
	c.ok(update)
	c.refusedSaying(api.CodeConflict, "restrictions of a.test/x", &RevertJob{Name: "web", To: "1"})
	c.ok(&RevertJob{Name: "web", To: "1", DropRestrictions: true})
	equal(t, "on request", c.restrictions(), "")
}

func TestRollbackRestrictsAPathThatComesBack(t *testing.T) {
	c := newCluster(t)
	c.ok(submitRouted("web", "a.test", "a.test/api"))
	c.judge(model.StepSucceed, "")
	stable := c.m.Snapshot().Job("web")
	update := restricted(submitRouted("web", "a.test"), "a.test")
	update.Jobs[0].Tasks[0].Image = "broken"
	autoRevert(&update.Jobs[0].Tasks[0].Update)
	c.ok(update)
	equal(t, "a revert opens", strings.Join(update.Jobs[0].RestrictionsMissingIn(stable), " "), "a.test a.test/api")
	c.judge(model.StepFail, "web[0] failed")
	equal(t, "after the rollback", c.restrictions(), "a.test a.test/api")
}

func TestGatewayOutlastsARollbackAndAStop(t *testing.T) {
	c := newCluster(t)
	c.ok(submitRouted("web", "a.test"))
	c.judge(model.StepSucceed, "")
	stable, update := c.m.Snapshot().Job("web"), submitRouted("web", "a.test")
	task := update.Jobs[0].Tasks[0]
	task.Routes[0].Auth = "sso:4180/"
	task.Image = "broken"
	autoRevert(&task.Update)
	c.ok(update)
	equal(t, "a revert warns", len(update.Jobs[0].RestrictionsMissingIn(stable)), 1)
	c.judge(model.StepFail, "web[0] failed")
	equal(t, "rolled back", c.m.Snapshot().Job("web").Tasks[0].Image, stable.Tasks[0].Image)
	equal(t, "the gateway", c.m.Snapshot().Ingress().Routes[0].AuthService, "sso")
	c.ok(&StopJob{Name: "web"})
	equal(t, "stopped", c.restrictions(), "a.test")
}
