package fsm

import (
	"fmt"
	"net/netip"
	"testing"

	"cube/api"
	"cube/internal/test/tier"
)

// withPort returns a job with a single task, named db.
func withPort(name string, count int) *api.Job {
	j := testJob(name, api.JobService, count)
	j.Tasks[0].Name = "db"
	j.Tasks[0].Ports = []api.Port{{Label: "sql", To: 5432}}
	return j
}

func withStableAddress(name string, count int) *api.Job {
	j := withPort(name, count)
	j.Tasks[0].StableAddress = true
	return j
}

func (c *cluster) addressOf(name string) netip.Addr {
	c.t.Helper()
	s := c.m.Snapshot()
	target, _ := s.ResolveService(name)
	address := s.ServiceAddress(target)
	if back, ok := s.ResolveAddress(address); !ok || back != target {
		c.t.Fatalf("%s has the address %s, which leads to %v", name, address, back)
	}
	return address
}

func (c *cluster) leadsNowhere(address netip.Addr) {
	c.t.Helper()
	if target, ok := c.m.Snapshot().ResolveAddress(address); ok {
		c.t.Fatalf("%s leads to %v", address, target)
	}
}

func (c *cluster) stopAndPurge(name string) {
	c.ok(&StopJob{Name: name})
	c.ok(&Reap{Jobs: []string{name}})
}

func smallNetwork() *SetSettings {
	return &SetSettings{Settings: api.Settings{Network: api.NetworkSettings{Range: "10.9.0.0/16"}}}
}

func TestAddressesStayWithTheirNames(t *testing.T) {
	c := newCluster(t)
	c.register(withPort("shop", 2))
	service, slot := c.addressOf("db.shop"), c.addressOf("1.db.shop")
	c.ok(&ScaleJob{Name: "shop", Count: 1})
	c.leadsNowhere(slot)
	c.stopAndPurge("shop")
	c.leadsNowhere(service)
	c.m = restored(t, c.m.Snapshot())
	c.register(withPort("shop", 3))
	equal(t, "slot", c.addressOf("1.shop"), slot)

	renamed := withPort("shop", 1)
	renamed.Tasks[0].Name = "postgres"
	c.register(renamed)
	equal(t, "renamed task", c.addressOf("shop"), service)
	replaced := withPort("shop", 1)
	replaced.Tasks[0].Name = "web"
	replaced.Tasks[0].Ports[0].To = 80
	c.register(replaced)
	c.leadsNowhere(service)
}

func TestAddressesFollowACountThatWaitsForARelease(t *testing.T) {
	for version := uint16(1); version <= LatestVersion; version++ {
		for _, count := range []int{2, 4} {
			c := &cluster{t: t, m: newAt(version), at: startOfTime}
			c.ok(&InitCluster{ClusterID: "c1"})
			c.nodes("n1")
			c.register(withPort("shop", 3))
			next := withPort("shop", count)
			next.Tasks[0].Release = &api.Release{Command: "migrate"}
			c.register(next)
			equal(t, "slots while it waits", c.m.Snapshot().AddressedSlots("shop", "db"), 3)

			s := c.m.state
			s.replaceVersion(s.jobs.get("shop"), 0, s.currentJob("shop").Released(next.Tasks[0]))
			s.assignOptionalAddresses()
			c.nodes("n2") // This publishes the state.
			want := count
			if version == 1 {
				want = 3
			}
			equal(t, "slots in a snapshot", restored(t, c.m.Snapshot()).Snapshot().AddressedSlots("shop", "db"), want)
		}
	}
}

func TestLargeTasksLeaveAddressesForSmallOnes(t *testing.T) {
	c := newCluster(t)
	large := &RegisterJobs{}
	for i := range 400 {
		large.Jobs = append(large.Jobs, withPort(fmt.Sprint("large", i), 200))
	}
	c.ok(large)
	equal(t, "slots", c.m.Snapshot().AddressedSlots("large0", "db"), manySlots)
	c.register(withPort("etcd", 5))
	c.addressOf("4.etcd")
	c.register(withStableAddress("redis", 500))
	c.addressOf("499.redis")
	c.refused(api.CodeConflict, &ScaleJob{Name: "redis", Count: 30_000})
	c.refused(api.CodeConflict, smallNetwork())
}

func TestNamespaceCannotTakeOtherAddresses(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t)
	c.register(withPort("shop:db", 20))
	c.ok(smallNetwork())
	c.addressOf("19.db.shop.ns")
	cached := c.m.Snapshot().JobAddresses("shop:db")
	c.stopAndPurge("shop:db")
	for _, name := range []string{"blog:a", "blog:b", "blog:c"} {
		c.register(withStableAddress(name, 16_000))
		equal(t, "slots", c.m.Snapshot().AddressedSlots(name, "db"), 16_000)
		c.refused(api.CodeConflict, &RegisterJobs{Jobs: []*api.Job{withStableAddress("blog:more", 1000)}})
		for _, address := range cached {
			c.leadsNowhere(address)
		}
		c.stopAndPurge(name)
	}
	c.register(withStableAddress("wiki:db", 8100))
	c.register(withStableAddress("news:db", 4050))

	// The range is nearly used up, but half of it has been freed.
	late := withStableAddress("late:db", 3000)
	c.register(withPort("early", 100))
	c.refused(api.CodeConflict, &RegisterJobs{Jobs: []*api.Job{late}})
	c.wait(addressRetention)
	c.stopAndPurge("early")
	c.register(late)
}
