package fsm

import (
	"bytes"
	"testing"

	"cube/api"
)

func TestStaticPortForBothProtocols(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	j := testJob("dns", api.JobService, 1)
	j.Tasks[0].Ports = []api.Port{{Label: "p0", Static: 53}, {Label: "p1", Static: 53, Protocol: api.PortUDP}}
	c.register(j)
	p := c.plan("dns", api.EvalComplete)
	c.put(p, 0, "n1", 53, 53)
	equal(t, "placed", c.ok(&CommitPlan{Plan: p}).Accepted, 1)
	if err := c.m.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	equal(t, "held after a restore", c.m.Snapshot().PortHeld(0, 53), true)
	equal(t, "number held", c.m.Snapshot().NumPortsHeld(0), 1)
	c.report(c.live("dns")[0], api.PhaseFailed)
	equal(t, "held after the exit", c.m.Snapshot().PortHeld(0, 53), false)
}
