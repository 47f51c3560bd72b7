package command

import (
	"context"
	"testing"

	"cube/api"
	"cube/command/cli"
)

func someCluster() *api.ClusterStatus {
	return &api.ClusterStatus{
		Cluster: "5b1f0a7c9e3d4f21", Leader: "s1", Voters: 3, Healthy: 2, Spare: 0, Index: 812,
		Servers: []api.ServerStatus{
			{Name: "s1", Address: "10.0.0.1:5556", Voter: true, Leader: true, Healthy: true, Index: 812,
				Version: "0.2.0"},
			{Name: "s2", Address: "10.0.0.2:5556", Voter: true, Healthy: true, Index: 810, Behind: 2, Version: "0.2.0"},
			{Name: "s3", Address: "10.0.0.3:5556", Voter: true, Trouble: "no response within 1s"}},
		Nodes: api.NodeCounts{Total: 5, Ready: 3, Ineligible: 1, Down: 1, Disconnected: 1},
		Capacity: api.Fill{
			Held:  api.Resources{CPU: 3200, Memory: 20480, Disk: 900},
			Total: api.Resources{CPU: 12000, Memory: 24576, Disk: 300_000},
		},
		Devices: []api.DeviceFill{{Type: "gpu", Held: 1500, Total: 8000}},
		Jobs:    api.JobCounts{Total: 7, Running: 4, Pending: 1, Degraded: 1, Stopped: 1},
		Phases:  api.PhaseCounts{Running: 31, Queued: 2, Failed: 1, Pending: 1},
		Problems: []api.Problem{
			{Object: api.ProblemJob, Name: "web", Severity: api.SeverityError, Summary: "2 of 6 instances not placed",
				Reason: "No node can run task web: not enough memory on all 4 nodes (1 GiB requested, 96 to 128 MiB " +
					"free, most available on n2).",
				Hint: "It would fit on n2 if the task requested at most 128 MiB of memory."},
			{Object: api.ProblemServer, Name: "s3", Severity: api.SeverityWarning, Summary: "Server is unhealthy",
				Reason: "The server's health check failed: no response within 1s."},
		},
		MoreProblems: 3,
		IfMachineDies: &api.LossForecast{Machines: []api.MachineLoss{
			{Name: "n1", Outcome: api.LossCommand, Lines: []string{
				"shop.example.com stops until you run 'cube node recover n1'.",
				"data_shop loses up to 10s of writes. Restored on n2 2 days ago, in 41s."}},
			{Name: "n2", Outcome: api.LossStuck, Lines: []string{
				"blog.example.com stops, and blog can't run elsewhere: not enough memory."}},
			{Name: "n3", Outcome: api.LossHarmless, Lines: []string{"No task stops."}},
			{Name: "s1", Outcome: api.LossCommand, Lines: []string{
				"The servers lose their majority, so nothing restarts or recovers until you rebuild the cluster: " +
					"see 'cube node recover -h'."}},
		}},
	}
}

type troubledCluster struct{ api.Cluster }

func (troubledCluster) ClusterStatus(context.Context, api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	return answer(someCluster())
}

func TestClusterStatus(t *testing.T) {
	c := troubledCluster{}
	p := newTerminal(t, c)
	p.cube(0, "cluster", "status")
	golden(t, "cluster_status", p.stdout.String())
	p = newTerminal(t, c)
	p.cube(0, "cluster", "status", "-json")
	p.shows(`"Outcome": "stuck"`)
	p = newTerminal(t, c)
	p.columns, p.rows = 120, 24
	p.cube(0, "cluster", "status")
	p.shows(cli.Red + "n2")
	p = newTerminal(t, c)
	p.cube(1, "cluster", "status", "web")
	p.complains("takes no arguments")
}

func TestServersLine(t *testing.T) {
	for want, c := range map[string]api.ClusterStatus{
		"3 of 3 voters healthy, can lose 1": {Voters: 3, Healthy: 3, Spare: 1,
			Servers: make([]api.ServerStatus, 3)},
		"5 of 5 voters healthy, can lose 2 (1 not voting yet)": {Voters: 5, Healthy: 5, Spare: 2,
			Servers: make([]api.ServerStatus, 6)},
		"2 of 3 voters healthy, cannot lose another": {Voters: 3, Healthy: 2,
			Servers: make([]api.ServerStatus, 3)},
		"1 of 3 voters healthy, no quorum: the cluster cannot accept changes": {Voters: 3, Healthy: 1,
			Servers: make([]api.ServerStatus, 3)},
		"1 of 1 voter healthy, no fault tolerance": {Voters: 1, Healthy: 1,
			Servers: make([]api.ServerStatus, 1)},
	} {
		if got := serversLine(&c); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if got := nodesLine(&api.NodeCounts{}); got != "none" {
		t.Errorf("no nodes: %q", got)
	}
}
