package command

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
)

type fixedHistory struct {
	api.Cluster
	history []*api.Revision
}

func (c *fixedHistory) JobHistory(context.Context, string, api.Query) ([]*api.Revision, api.ReadMeta, error) {
	return answer(c.history)
}

// historyTerminal returns a terminal connected to a cluster that has a job with three versions.
func historyTerminal(t *testing.T, c *fixedHistory) *terminal {
	p := newTerminal(t, c)
	now := time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	p.meta.Now = func() time.Time { return now }
	var versions []*api.Job
	for i, image := range []string{"hello:1", "hello:2", "hello:1"} {
		j := webJob(3)
		j.Version = uint64(i + 1)
		j.ModifyIndex = uint64(10 * (i + 1))
		j.SubmittedBy = "ada@host"
		j.SubmittedAt = now.Add(-time.Duration(3-i) * time.Hour)
		j.Source = &api.Source{FileName: "web.hcl"}
		j.Tasks[0].Image = image
		versions = append(versions, j)
	}
	versions[0].Tags = []string{"good", "stable"}
	versions[2].Origin = "reverted to version 1 (good)"
	versions[2].Scaled = &api.Scaling{At: now.Add(-time.Minute), By: "bob@host", What: "web from 3 to 5"}
	c.history = []*api.Revision{{Job: versions[2], Diff: api.DiffJobs(versions[1], versions[2])},
		{Job: versions[1], Diff: api.DiffJobs(versions[0], versions[1])}, {Job: versions[0]}}
	return p
}

func TestHistory(t *testing.T) {
	c := &fixedHistory{}
	p := historyTerminal(t, c)
	p.cube(0, "task", "history", "web")
	golden(t, "task_history", p.stdout.String())

	p = historyTerminal(t, c)
	p.cube(0, "task", "history", "-diff", "web")
	golden(t, "task_history_diff", p.stdout.String())

	for version, want := range map[string]string{"stable": "first version", "2": `"hello:1" => "hello:2"`,
		"previous": `"hello:1" => "hello:2"`, "current": `"hello:2" => "hello:1"`} {
		p = historyTerminal(t, c)
		p.cube(0, "task", "history", "-version", version, "web")
		p.shows(want)
		if n := strings.Count(p.stdout.String(), "web.hcl") + strings.Count(p.stdout.String(), "reverted"); n != 1 {
			t.Errorf("-version %s shows %d versions", version, n)
		}
	}
	p = historyTerminal(t, c)
	p.cube(1, "task", "history", "-version", "9", "web")
	p.complains(`Error: version "9" not found. Available versions: 3, 2, 1 good stable`)
}

func TestHistoryOfRestarts(t *testing.T) {
	c := &fixedHistory{}
	p := historyTerminal(t, c)
	again := *c.history[0].Job
	again.Version = 4
	again.Restarted = &api.Restarted{Of: 3}
	again.Origin = "restart of version 3"
	again.SubmittedBy = "ada@host"
	c.history = append([]*api.Revision{{Job: &again, Diff: &api.Diff{Kind: api.DiffNone}}}, c.history...)
	p.cube(0, "task", "history", "-version", "current", "web")
	p.shows("restart of version 3 by ada@host, no other changes")
	p = newTerminal(t, c)
	p.cube(0, "task", "history", "-version", "previous", "web")
	p.shows(`"hello:1" => "hello:2"`) // version 3 was restarted
}

func TestVersions(t *testing.T) {
	withScenarios(t, 1, tagVersions, revertWithCheckIndex, scaleAndRestart)
}

func tagVersions(u user) {
	u.runs(0, fakeTask("blog"))
	u.types(0, "task", "tag", "blog", "current", "good")
	u.shows("Tagged job \"blog\" version 1 as good\n")
	u.refuses(1, map[string]string{
		"task tag blog":                "this command requires <name> <version> <tag>",
		"task tag blog good":           "<name> <version> <tag>",
		"task tag -delete blog 1 good": "usage: cube task tag -delete <name> <tag>",
	})
	u.types(0, "task", "history", "-version", "good", "blog")
	u.types(0, "task", "tag", "-delete", "blog", "good")
	u.shows("Removed tag good")
	u.types(1, "task", "history", "-version", "good", "blog")
}

func revertWithCheckIndex(u user) {
	index := func() string { return fmt.Sprint(u.job("web").Job.ModifyIndex) }
	u.runs(0, fakeTask("web"))
	outdated := index()
	u.runs(0, fakeTask("web", slowStart), "-check-index", index())
	u.runs(1, fakeTask("web"), "-check-index", outdated)
	u.runs(1, fakeTask("web"), "-check-index", "web")
	u.complains("must be a non-negative integer")
	u.types(1, "task", "revert", "-check-index", outdated, "web", "previous")
	u.types(1, "task", "revert", "web", "9")
	u.types(0, "task", "revert", "-check-index", index(), "web", "previous")
	u.shows(`Submitted job "web" version 3`)
	u.runs(0, fakeTask("web", crashLoop), "-detach")
	u.types(0, "task", "revert", "web")
	u.shows(`Submitted job "web" version 5`)
}

func scaleAndRestart(u user) {
	u.runs(0, hclBlock(`job "shop"`, fakeTask("cart"), fakeTask("pay")))
	u.types(0, "task", "scale", "shop/pay", "3")
	u.types(0, "task", "restart", "-instance", "2", "-instance", "0", "shop/pay")
	u.types(0, "status", "shop", "-t", "{{range .Allocations}}{{if .Replaces}}{{.Name}} {{end}}{{end}}")
	u.showsOnly("shop/pay[0] shop/pay[2] \n")
	u.types(0, "task", "scale", "-detach", "shop/cart", "0")
	u.types(0, "task", "restart", "-json", "shop")
	var r api.Registered
	err := json.Unmarshal([]byte(u.stdout.String()), &r)
	if err != nil || r.Jobs[0].Version != u.job("shop").Job.Version {
		u.t.Errorf("-json: %v in %s", err, &u.stdout)
	}
}
