package clustertest

import (
	"slices"
	"testing"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// TestDevices tracks devices from a node's registration to the scheduler, and from there to assignments, allocations
// and the node. When an instance ends, a waiting one gets its devices.
func TestDevices(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := cubetest.AsOwner()
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1", cubetest.Dev)
		cubetest.LeaderOf(m)
		n := c.FakeNode(1)
		n.Row.Devices = []api.DeviceGroup{{Type: "gpu", Model: "A100", IDs: []string{"GPU-a", "GPU-b"},
			Attributes: map[string]string{"memory": "40960"}}}
		n.Connect(m)
		n.Register(m)
		j := cubetest.Job("train", 3)
		j.Tasks[0].Devices = []api.DeviceRequest{{Type: "gpu", Count: 1, Share: 600,
			Constraints: []api.Constraint{{Attribute: "device.memory", Operator: ">=", Value: "40000"}}}}
		m.Register(j)

		poll := n.Poll()
		var ids []string
		for _, a := range poll.Assignments {
			if len(a.Devices) != 1 || a.Devices[0].Type != "gpu" || a.Devices[0].Share != 600 {
				t.Fatalf("an assignment has devices %+v", a.Devices)
			}
			ids = append(ids, a.Devices[0].ID)
		}
		slices.Sort(ids)
		if !slices.Equal(ids, []string{"GPU-a", "GPU-b"}) {
			t.Fatalf("the assignments use devices %v", ids)
		}
		n.Run(m, poll.Assignments)

		allocations, _, err := m.Jobs.ListAllocations(ctx, api.Query{})
		if err != nil || len(allocations) != 2 || len(allocations[0].Devices) != 1 ||
			allocations[0].Devices[0].Share != 600 {
			t.Errorf("allocations: %+v, %v", allocations, err)
		}
		view, _, err := m.Nodes.Node(ctx, n.Row.ID, api.Query{})
		want := []api.DeviceUse{{Type: "gpu", Model: "A100", ID: "GPU-a", Held: 600},
			{Type: "gpu", Model: "A100", ID: "GPU-b", Held: 600}}
		if err != nil || !slices.Equal(view.DeviceUse, want) {
			t.Errorf("devices of the node: %+v, %v", view.DeviceUse, err)
		}
		status, _, err := m.Jobs.Job(ctx, "train", api.Query{})
		if err != nil || status.Summary.Status == api.JobRunning {
			t.Errorf("the job is %s with two of three instances (%v)", status.Summary.Status, err)
		}

		// The first instance fails and is not replaced. The waiting instance gets its device.
		first := poll.Assignments[0]
		if _, err := m.Dispatcher.Report(ctx, &rpc.Report{Node: n.Row.ID, Incarnation: n.Row.Incarnation,
			Statuses: []model.AllocationStatus{{ID: first.ID, Seq: first.Seq + 2, Phase: api.PhaseFailed, ExitCode: 1,
				FinishedAt: 2}}}); err != nil {
			t.Fatal(err)
		}
		next := n.Poll()
		if len(next.Assignments) != 1 || !slices.Equal(next.Assignments[0].Devices, first.Devices) {
			t.Errorf("poll returned %+v, want one assignment with %v", next.Assignments, first.Devices)
		}
	})
}
