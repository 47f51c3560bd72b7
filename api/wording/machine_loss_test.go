package wording

import (
	"strings"
	"testing"
	"time"

	"cube/api"
)

func TestMachineLoss(t *testing.T) {
	now := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	rehearsed := api.Rehearsals{}.With(api.RehearsalRecord{Outcome: api.RehearsalPassed, NodeName: "m3",
		Time: now.Add(-50 * time.Hour), Took: 40100 * time.Millisecond})
	skipped := rehearsed.With(api.RehearsalRecord{Outcome: api.RehearsalSkipped, Obstacle: api.ObstacleDisk,
		Time: now.Add(-time.Hour), Scheduled: true})
	for want, m := range map[string]api.MachineLoss{
		"All sites stop until you make another node an edge": {Edge: api.EdgeLossOnly},
		"until Cube has changed the records":                 {Edge: api.EdgeLossManaged},
		"No site is known to stop. What needs its data waits until you run 'cube node recover m1'.": {
			Recover: "cube node recover m1"},
		"a.test, b.test stop until a, b restart elsewhere, if there is room.": {Outages: []api.Outage{
			{Site: "a.test", Job: "a", Task: "a", Outcome: api.LossUnchecked},
			{Site: "b.test", Job: "b", Task: "b", Outcome: api.LossUnchecked}}},
		"until a task in another namespace restarts elsewhere.": {Outages: []api.Outage{
			{Site: "a.test", Outcome: api.LossRestarts}}},
		"a node that also has the image": {Outages: []api.Outage{
			{Job: "a", Task: "a", Outcome: api.LossRestarts, LocalImage: true}}},
		"Restored on m3 2 days ago, in 41s. A rehearsal was skipped 1h ago: the copy would fill": {
			Data: []api.DataAtRisk{{Volume: "data", AtMost: api.MaxLogLag, Rehearsals: skipped}}},
		"up to 2h of writes, or everything if the backup store is on this machine. You have to load its dump": {
			Data: []api.DataAtRisk{{Volume: "data", AtMost: 2 * time.Hour, StoreAtRisk: true, Dump: true}}},
	} {
		if got := strings.Join(MachineLoss(&m, now), " "); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
