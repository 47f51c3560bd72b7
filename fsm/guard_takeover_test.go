package fsm

import (
	"testing"

	"cube/api"
)

func dbFrom(repository string) Body {
	b := dbWith().(*RegisterJobs)
	b.Jobs[0].Repository = repository
	return b
}

func TestGuardKeepsDataWithItsRepository(t *testing.T) {
	for _, purged := range []bool{false, true} {
		c := boundCluster(t)
		submit := func(repository string, want ...api.LossKind) {
			t.Helper()
			if purged {
				c.purge("db")
			}
			c.applyExpectingLoss(dbFrom(repository), want...)
		}
		submit("acme/shop")
		submit("Acme/Shop")
		submit("")
		equal(t, "repository", c.m.Snapshot().Job("db").Repository, "Acme/Shop")
		submit("acme/blog", api.LossTakenOver)
		submit("acme/blog")
		submit("acme/shop", api.LossTakenOver)
	}
}

func TestJobWithoutDataChangesItsRepositoryFreely(t *testing.T) {
	c := newCluster(t)
	for _, repository := range []string{"acme/shop", "acme/blog"} {
		j := imageJob("web", "v1", 1)
		j.Repository = repository
		c.ok(&RegisterJobs{Jobs: []*api.Job{j}})
		equal(t, "repository", c.m.Snapshot().Job("web").Repository, repository)
	}
}

func TestHandoverReleasesDataFromItsRepository(t *testing.T) {
	c := boundCluster(t)
	c.ok(dbFrom("acme/shop"))
	c.purge("db")
	c.ok(&HandOverVolume{From: "db", To: "store", Source: "data"})
	j := withVolume("store", 1, "data", api.AccessSingleWriter)
	j.Repository = "acme/blog"
	c.ok(&RegisterJobs{Jobs: []*api.Job{j}})
}
