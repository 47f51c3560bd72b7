package cubetest

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/lib/model"
	"cube/internal/memnet"
)

// uploadsDriver is a driver whose instances have all written to their image's VOLUME.
type uploadsDriver struct{ *fake.Driver }

func (d uploadsDriver) ImageVolumeOwners(ctx context.Context) (ids []api.ID, err error) {
	all, err := d.List(ctx)
	for _, in := range all {
		ids = append(ids, in.Handle.Key.Allocation)
	}
	return ids, err
}

func (d uploadsDriver) ImageData(ctx context.Context, ids []api.ID) (all []model.ImageData, err error) {
	for _, id := range ids {
		all = append(all, model.ImageData{Allocation: id, Path: "/uploads"})
	}
	return all, d.Ping(ctx)
}

func (uploadsDriver) RemoveImageVolumes(context.Context, []api.ID) error { return nil }

// writeUploads switches a node to uploadsDriver, and gives it the time to notice the files.
func (a *Agent) writeUploads() {
	a.check(a.Stop())
	a.cfg.Client.Drivers = func(o driver.Owner) ([]driver.Driver, error) {
		return []driver.Driver{uploadsDriver{a.Engine.Driver(o)}}, nil
	}
	a.Start()
	time.Sleep(2 * time.Minute)
}

func TestImageDataKeepsInstanceOnLivingNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 2, map[string]string{"blog": "restart {\nattempts = 0\nmode = \"fail\"\n}"})
		home, other := c.Clients[0], c.Clients[1]
		home.writeUploads()
		status, _, err := c.Up().Job(t.Context(), "blog", api.Query{})
		home.check(err)
		if p := status.DataProblems; len(p) != 1 || !strings.Contains(p[0].Reason, "blog[0] wrote to a VOLUME") {
			t.Errorf("the job's problems are %v", p)
		}

		home.Engine.Crash()
		time.Sleep(2 * time.Minute)
		c.awaitJobsOn(other, 0)
		_, err = c.Up().DrainNode(t.Context(), home.Name, api.DrainRequest{}, api.WriteMeta{})
		if err == nil || !strings.Contains(err.Error(), "files that blog[0] wrote") {
			t.Fatalf("a drain during the outage returned %v", err)
		}
		home.Engine.Recover()
		c.awaitJobsOn(home, 10*time.Second, "blog")

		for range 2 { // The second instance fails before its volume is checked.
			home.Engine.Kill(home.running()[0].Handle.Key.Allocation, driver.Exit{Code: 1})
			c.awaitJobsOn(home, 5*time.Minute, "blog")
		}

		home.Engine.Crash()
		time.Sleep(time.Minute)
		_, err = c.Up().DrainNode(t.Context(), home.Name, api.DrainRequest{Force: true},
			api.WriteMeta{Consent: api.Consent{Loss: []string{"blog"}}})
		home.check(err)
		c.awaitJobsOn(other, 10*time.Second, "blog")
	})
}

func TestInstancesWithDataOutliveTheirAgent(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 3, map[string]string{"blog": "", "cache": ""})
		home, other := c.Clients[0], c.Clients[1]
		c.eligible(c.Clients[2], false)
		home.writeUploads()
		runs := func() map[driver.Key]bool {
			keys := map[driver.Key]bool{}
			for _, in := range home.running() {
				keys[in.Handle.Key] = true
			}
			return keys
		}
		before := runs()
		home.check(home.Stop())
		time.Sleep(4 * time.Minute)
		c.hasProblem(c.Leader(), "error job blog", "node n1 is down", "after 5m")
		home.Start()
		time.Sleep(10 * time.Minute)
		if after := runs(); len(after) != 2 || !maps.Equal(before, after) {
			t.Fatalf("the node ran %v, and now runs %v", before, after)
		}

		home.Crash()
		for key := range before { // as in a power cut
			home.Engine.Kill(key.Allocation, driver.Exit{Code: 255})
		}
		time.Sleep(time.Minute)
		home.Return()
		c.awaitJobsOn(home, time.Minute, "blog", "cache")
		time.Sleep(2 * time.Minute)

		home.Crash()
		time.Sleep(time.Minute)
		_, err := c.Up().RestartJob(t.Context(), "cache", api.RestartRequest{Task: "cache", Instances: []int{0}},
			api.WriteMeta{Consent: api.Consent{Loss: []string{"cache"}}})
		home.check(err)
		c.awaitJobsOn(other, 10*time.Second, "cache")
		c.awaitJobsOn(other, 5*time.Minute, "blog", "cache")
	})
}

func TestGivingUpANodeEndsTheWaitForImageData(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := runOnFirst(t, 3, map[string]string{"blog": ""})
		home := c.Clients[0]
		c.eligible(c.Clients[2], false)
		home.writeUploads()
		home.Crash()
		time.Sleep(time.Minute)
		_, err := c.Up().RemoveNode(t.Context(), home.Name, api.NodeRemoval{}, api.WriteMeta{})
		home.check(err)
		c.awaitJobsOn(c.Clients[1], 10*time.Second, "blog")
	})
}
