package fsm

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/api/wording"
)

func TestVersionRetention(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 1))
	c.run("web", 1, "n1")
	for i := range 20 {
		c.register(testJob("web", api.JobService, i+2))
	}
	var kept []uint64
	for _, j := range c.m.Snapshot().Versions("web") {
		kept = append(kept, j.Version)
	}
	equals(t, "kept", kept, []uint64{21, 20, 19, 18, 17, 16, 15, 14, 13, 12, 1})
}

func TestVersionNumbersContinueAfterPurge(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 1))
	id := c.run("web", 1, "n1")[0]
	purge := &Reap{Jobs: []string{"web", "nobody"}}
	c.ok(purge)
	c.ok(&StopJob{Name: "web"})
	c.ok(purge)
	if c.m.Snapshot().Job("web") == nil {
		t.Fatal("a job with an allocation was purged")
	}
	c.report(id, api.PhaseComplete)
	c.ok(&Reap{Allocations: []api.ID{id}, Jobs: []string{"web"}})
	s := c.m.Snapshot()
	equal(t, "jobs", len(collect(s.Jobs())), 0)
	equal(t, "evaluations", len(collect(s.Evaluations())), 0)
	equal(t, "the deletion's index", s.TableIndex(WatchKey{Table: TableJobs, Key: "web"}), s.Index())
	equal(t, "version", c.register(testJob("web", api.JobService, 1)).Version, 2)
}

func imageJob(name, image string, count int) *api.Job {
	j := testJob(name, api.JobService, count)
	j.Tasks[0].Image = image
	return j
}

func (c *cluster) kept(name string) []uint64 {
	var out []uint64
	for _, j := range c.m.Snapshot().Versions(name) {
		out = append(out, j.Version)
	}
	return out
}

// refusedSaying applies a command that must fail with the given code and error substring.
func (c *cluster) refusedSaying(code api.Code, words string, body Body) {
	c.t.Helper()
	r := c.apply(body)
	if api.CodeOf(r.Err) != code || !strings.Contains(r.Err.Error(), words) {
		c.t.Fatalf("%T: want %s saying %q, got %v", body, code, words, r.Err)
	}
}

func TestTaggedVersionIsKept(t *testing.T) {
	c := newCluster(t)
	c.register(imageJob("web", "v1", 1))
	c.register(imageJob("web", "v2", 1))
	before := c.m.Snapshot().Job("web").ModifyIndex
	r := c.ok(&TagVersion{Name: "web", Version: "1", Tag: "good"}).Registered[0]
	equal(t, "result", r, RegisteredJob{Name: "web", Version: 1, Changed: true})
	equal(t, "again", c.ok(&TagVersion{Name: "web", Version: "good", Tag: "good"}).Registered[0].Changed, false)
	equal(t, "a tag leaves the modify index alone", c.m.Snapshot().Job("web").ModifyIndex, before)
	for i := range 20 {
		c.register(imageJob("web", fmt.Sprint("later ", i), 1))
	}
	equals(t, "kept", c.kept("web"), []uint64{22, 21, 20, 19, 18, 17, 16, 15, 14, 13, 1})
	v, err := c.m.Snapshot().FindVersion("web", "good")
	if err != nil || v.Tasks[0].Image != "v1" {
		t.Fatalf("good: %v, %v", v, err)
	}

	equal(t, "moved", c.ok(&TagVersion{Name: "web", Version: api.VersionPrevious, Tag: "good"}).Registered[0].Version,
		21)
	equal(t, "tags of the old one", len(c.m.Snapshot().JobVersion("web", 1).Tags), 0)
	c.register(imageJob("web", "the last", 1))
	equals(t, "kept", c.kept("web"), []uint64{23, 22, 21, 20, 19, 18, 17, 16, 15, 14})
	c.ok(&TagVersion{Name: "web", Tag: "good", Remove: true})
	c.refusedSaying(api.CodeNotFound, `job "web" has no tag good`,
		&TagVersion{Name: "web", Tag: "good", Remove: true})
}

func TestTagErrors(t *testing.T) {
	c := newCluster(t)
	c.register(imageJob("web", "v1", 1))
	for i := range api.MaxTags {
		c.ok(&TagVersion{Name: "web", Version: "1", Tag: fmt.Sprintf("t%d", i)})
	}
	c.refusedSaying(api.CodeConflict, "limit of 10 tags", &TagVersion{Name: "web", Version: "1", Tag: "more"})
	for tag, words := range map[string]string{"": "must not be empty", "12": "must not be numeric",
		"current": "is a reserved word", "previous": "is a reserved word",
		"No": "must contain only lowercase letters"} {
		c.refusedSaying(api.CodeInvalid, words, &TagVersion{Name: "web", Version: "1", Tag: tag})
	}
	c.refusedSaying(api.CodeNotFound, `job "nobody" not found`, &TagVersion{Name: "nobody", Version: "1", Tag: "x"})
	c.refusedSaying(api.CodeNotFound, `job "web" has no version 7. Available: version 1 (t0, t1,`,
		&TagVersion{Name: "web", Version: "7", Tag: "t1"})
	c.refusedSaying(api.CodeNotFound, `job "web" has no version earlier than 1`,
		&TagVersion{Name: "web", Version: "previous", Tag: "t1"})
	c.refusedSaying(api.CodeNotFound, `job "web" has no tag stabel`, &RevertJob{Name: "web", To: "stabel"})
}

func TestRevertCreatesNewVersion(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(imageJob("web", "v1", 2))
	c.ok(&TagVersion{Name: "web", Version: "1", Tag: "good"})
	c.register(imageJob("web", "v2", 3))
	r := c.request("once", &RevertJob{Name: "web", To: "good"}).Registered[0]
	s := c.m.Snapshot()
	equal(t, "result", r, RegisteredJob{Name: "web", Version: 3, Changed: true, Evaluation: s.Open("web").ID})
	equal(t, "content", api.SpecEqual(s.Job("web"), s.JobVersion("web", 1)), true)
	equal(t, "origin", wording.Reason(s.Job("web").Origin), "rolled back to version 1 (good)")
	equal(t, "by", s.Job("web").SubmittedBy, "test")
	equal(t, "tags", len(s.Job("web").Tags), 0)
	equal(t, "cause", s.Open("web").Cause, api.CauseRevert)
	equal(t, "the same request again", c.request("once", &RevertJob{Name: "web", To: "good"}).Registered[0], r)
	equal(t, "revert to the current version changes something",
		c.ok(&RevertJob{Name: "web", To: "1"}).Registered[0].Changed, false)
	equal(t, "back again", c.ok(&RevertJob{Name: "web", To: api.VersionPrevious}).Registered[0].Version, 4)
	equal(t, "content", c.m.Snapshot().Job("web").Tasks[0].Image, "v2")

	c.ok(&StopJob{Name: "web"})
	equal(t, "a stopped job runs again", c.ok(&RevertJob{Name: "web", To: api.VersionCurrent}).Registered[0].Changed,
		true)
	equal(t, "stopped", c.m.Snapshot().Job("web").Stopped, false)
}
