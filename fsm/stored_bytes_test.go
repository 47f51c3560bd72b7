package fsm

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/launch"
)

func TestStoredBytesAreLimited(t *testing.T) {
	c := newCluster(t)
	large := func(j *api.Job) *RegisterJobs {
		j.Meta = map[string]string{"text": strings.Repeat("x", 300<<10)}
		return &RegisterJobs{Jobs: []*api.Job{j}}
	}
	service := func(name string) *RegisterJobs { return large(testJob(name, api.JobService, 0)) }
	c.ok(&SetQuota{"blog", api.Quota{Stored: new(int64(1))}})
	c.ok(service("blog:a"))
	c.ok(service("blog:b"))
	c.ok(large(periodicJob("blog:cron")))
	c.refused(api.CodeTooLarge, service("blog:c"))
	c.refused(api.CodeTooLarge, &SetSecret{Name: "blog:key", Sealed: make([]byte, 100<<10)})
	c.ok(service("blog:a")) // An unchanged job needs no room.
	c.ok(service("shop:a"))

	// There is room for one copy above the limit.
	dispatch := &LaunchJob{launch.Request{Name: "blog:cron", Dispatch: &api.DispatchRequest{}}}
	c.ok(dispatch)
	c.refused(api.CodeTooLarge, dispatch)
	c.refused(api.CodeTooLarge, &RevertJob{Name: "blog:a", To: "1"})
	c.at += int64(time.Hour)
	c.ok(&LaunchJob{launch.Request{Name: "blog:cron", Time: time.Unix(0, c.at).Unix()}})
	s := c.m.Snapshot()
	equal(t, "note", s.Job("blog:cron").Launched.Note, reason.NamespaceFull.New("blog"))
	equal(t, "restored", restored(t, s).Snapshot().Namespace("blog").StoredBytes, s.Namespace("blog").StoredBytes)

	c.ok(&StopJob{Name: "blog:a"})
	c.ok(&StopJob{Name: "blog:b"})
	c.ok(&Reap{Jobs: []string{"blog:a", "blog:b"}})
	c.ok(service("blog:c"))
}

// Otherwise, a restored server could refuse a command that the others accept.
func TestRestoreKeepsStoredBytes(t *testing.T) {
	for name, story := range goldenStories() {
		s := story(t).m.Snapshot()
		if got, want := restored(t, s).state.stored.Items(), s.stored.Items(); !slices.Equal(got, want) {
			t.Errorf("story %s: got %v, want %v", name, got, want)
		}
	}
}

func TestNamesStayCharged(t *testing.T) {
	c := newCluster(t)
	for range 2 {
		c.ok(&RegisterJobs{Jobs: []*api.Job{testJob("blog:a", api.JobService, 0)}})
		c.ok(&StopJob{Name: "blog:a"})
		c.ok(&Reap{Jobs: []string{"blog:a"}})
		c.ok(&SetSecret{Name: "blog:key", Sealed: make([]byte, 64)})
		c.ok(&DeleteSecret{Name: "blog:key"})
		equal(t, "stored", c.m.Snapshot().Namespace("blog").StoredBytes, int64(2*nameBytes))
	}
}
