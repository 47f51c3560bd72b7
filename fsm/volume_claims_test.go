package fsm

import (
	"testing"

	"pgregory.net/rapid"

	"cube/api"
	"cube/api/reason"
)

// withVolume returns a job with one task that uses a volume.
func withVolume(name string, count int, source, access string) *api.Job {
	j := testJob(name, api.JobService, count)
	j.Tasks[0].Volumes = []api.VolumeRequest{{Name: "v", Source: source, Destination: "/v", Access: access,
		Replicated: count > 1 && access == api.AccessSingleWriter}}
	return j
}

// volumeNodes registers nodes with a writable volume named data and a read-only volume named const.
func (c *cluster) volumeNodes(ids ...string) {
	for _, id := range ids {
		n := testNode(id)
		n.Volumes = []api.NodeVolume{{Name: "const", Path: "/const", ReadOnly: true},
			{Name: "data", Path: "/data", CopyRecord: api.CopyRecord{ID: copyOn(id)}}}
		c.ok(&RegisterNode{Node: n, Ready: true})
	}
}

// tryPlacement places an instance and returns why the placement was rejected, or "" if it was accepted.
func (c *cluster) tryPlacement(job string, slot uint32, node string) api.Reason {
	p := c.plan(job, api.EvalComplete)
	c.put(p, slot, node)
	if r := c.ok(&CommitPlan{Plan: p}); len(r.Rejections) > 0 {
		return r.Rejections[0].Reason
	}
	return ""
}

func TestVolumesAreChecked(t *testing.T) {
	c := newCluster(t)
	c.volumeNodes("n1")
	c.nodes("n2")
	for _, j := range []*api.Job{
		withVolume("single", 2, "data", api.AccessSingleWriter), withVolume("multi", 2, "data", api.AccessMultiWriter),
		withVolume("reader", 2, "data", api.AccessMultiReader), withVolume("writer", 1, "const", api.AccessMultiWriter),
	} {
		c.register(j)
	}
	for _, step := range []struct {
		job, node string
		slot      uint32
		want      api.Reason
	}{
		{"single", "n2", 0, reason.VolumeMissing.New("data")},
		{"writer", "n1", 0, reason.VolumeReadOnly.New("const")},
		{"reader", "n1", 0, ""},
		{"single", "n1", 0, ""},
		{"single", "n1", 1, reason.VolumeInUse.New("data", 1, 1)},
		{"multi", "n1", 0, reason.VolumeInUse.New("data", 1, 1)},
		{"reader", "n1", 1, ""},
	} {
		got := c.tryPlacement(step.job, step.slot, step.node)
		if got != step.want {
			t.Errorf("%s[%d] on %s: %q, want %q", step.job, step.slot, step.node, got, step.want)
		}
	}
	hold := c.m.Snapshot().NodeVolumes("n1")["data"]
	equal(t, "writers", hold.Writers, 1)
	equal(t, "readers", hold.Readers, 2)
}

// TestSingleWriterVolume places and terminates instances at random. A single-writer volume must never have two writers.
func TestSingleWriterVolume(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		c := newCluster(t)
		c.volumeNodes("n1", "n2")
		accesses := api.AccessModes()
		for _, access := range accesses {
			c.applyAcceptingLoss(&RegisterJobs{Jobs: []*api.Job{withVolume(access, 3, "data", access)}})
		}
		placed := map[string]bool{}
		for range rapid.IntRange(1, 12).Draw(rt, "steps") {
			job := rapid.SampledFrom(accesses).Draw(rt, "job")
			slot := rapid.Uint32Range(0, 2).Draw(rt, "slot")
			node := rapid.SampledFrom([]string{"n1", "n2"}).Draw(rt, "node")
			if rapid.Bool().Draw(rt, "end") {
				for row := range c.m.Snapshot().JobRows(job) {
					if row.Slot == slot && row.Live() {
						c.report(row.ID, api.PhaseFailed)
					}
				}
				continue
			}
			if c.tryPlacement(job, slot, node) == "" {
				placed[job] = true
			}
			for _, n := range []string{"n1", "n2"} {
				hold := c.m.Snapshot().NodeVolumes(n)["data"]
				if hold.Single && hold.Writers != 1 {
					rt.Fatalf("volume data of %s is held by %s, including an exclusive writer", n, hold)
				}
			}
		}
	})
}
