package fsm

import (
	"bytes"
	"strings"
	"testing"

	"cube/api"
	"cube/api/wording"
)

// TestEligibilityRecordsUserAndReason checks that a node records who last changed its eligibility and why, and that
// this record survives re-registration and a snapshot restore. A drain counts as an eligibility change.
func TestEligibilityRecordsUserAndReason(t *testing.T) {
	c, o := newRecorder(t)
	c.nodes("n1", "n2")
	word := func() string {
		n := c.m.Snapshot().Node("n1")
		return wording.Reason(n.IneligibleReason()) + "|" + n.EligibilityBy + "|" + n.EligibilityReason
	}
	c.as("bob", &SetEligibility{Node: "n1", Ineligible: true, Reason: "new disks"})
	equal(t, "said once", word(), "ineligible by bob: new disks|bob|new disks")
	since := c.m.Snapshot().Node("n1").EligibilityAt
	c.as("eve", &SetEligibility{Node: "n1", Ineligible: true})
	equal(t, "said again without a reason", word(), "ineligible by bob: new disks|bob|new disks")
	c.as("ada", &SetEligibility{Node: "n1", Ineligible: true, Reason: "it smokes"})
	equal(t, "said again with another", word(), "ineligible by ada: it smokes|ada|it smokes")
	equal(t, "since when", c.m.Snapshot().Node("n1").EligibilityAt, since)
	c.as("node/n1", &RegisterNode{Node: testNode("n1"), Ready: true})
	equal(t, "after it registered", word(), "ineligible by ada: it smokes|ada|it smokes")

	restored := New()
	if err := restored.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	equal(t, "a restored state", hex(restored.Snapshot()), hex(c.m.Snapshot()))

	c.as("ada", &SetEligibility{Node: "n1"})
	equal(t, "eligible again", word(), "|ada|")
	c.register(testJob("web", api.JobService, 1))
	c.run("web", 1, "n1")
	c.as("bob", &DrainNode{Node: "n1", Begin: &api.DrainRequest{Message: "kernel update"}})
	equal(t, "drained", word(), "draining by bob: kernel update|bob|kernel update")
	c.as("eve", &DrainNode{Node: "n1", Cancel: &api.CancelDrainRequest{KeepIneligible: true}})
	equal(t, "kept ineligible", word(), "ineligible by bob: kernel update|bob|kernel update")
	c.as("bob", &DrainNode{Node: "n1", Begin: &api.DrainRequest{}})
	c.as("eve", &DrainNode{Node: "n1", Cancel: &api.CancelDrainRequest{}})
	equal(t, "given back", word(), "|eve|")
	last := []string{}
	for _, line := range c.eventLines(o.events) {
		if strings.Contains(line, "eligible") {
			last = append(last, line)
		}
	}
	wants(t, "the events", last, `
		node host-n1 is no longer eligible by bob: new disks
		node host-n1 is no longer eligible by ada: it smokes
		node host-n1 is eligible again by ada
		node host-n1 is no longer eligible by eve: drain cancelled
		node host-n1 is eligible again by eve: drain cancelled`)
}

// eligibilityStory returns a cluster whose nodes record who changed their eligibility and why.
func eligibilityStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1", "n2", "n3", "n4")
	c.as("bob@ops", &SetEligibility{Node: "n1", Ineligible: true, Reason: "new disks"})
	c.as("bob@ops", &SetEligibility{Node: "n2", Ineligible: true})
	c.as("ada@ops", &SetEligibility{Node: "n2", Reason: "it was the cable"})
	c.as("ada@ops", &DrainNode{Node: "n3", Begin: &api.DrainRequest{Message: "kernel update"}})
	c.as("leader/drain", &DrainNode{Node: "n3"})
	return c
}
