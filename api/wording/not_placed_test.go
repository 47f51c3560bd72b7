package wording

import (
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
)

func TestRetry(t *testing.T) {
	at := time.Date(2026, 11, 23, 10, 31, 4, 0, time.UTC)
	r := &api.Retry{Instance: "web[2]", At: at, Attempt: 2, Attempts: 3, More: 1}
	for want, now := range map[string]time.Time{
		"web[2] failed: rescheduling in 28s (attempt 2 of 3), and 1 more later":          at.Add(-28 * time.Second),
		"web[2] failed: rescheduling now (attempt 2 of 3), and 1 more later":             at.Add(time.Second),
		"web[2] failed: rescheduling at 10:31:04 UTC (attempt 2 of 3), and 1 more later": {},
	} {
		if got := Retry(r, now); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if got, want := Reason(r.Reason()), Retry(r, time.Time{}); got != want {
		t.Errorf("as a reason %q, want %q", got, want)
	}
	e := &api.Explanation{Task: "web", Wanted: 3, Placed: 1, Retry: &api.Retry{Instance: "web[2]", At: at, Attempt: 1},
		Note: reason.Text.New("more")}
	want := "web: 2 of 3 instances not placed: web[2] failed: rescheduling now (attempt 1); more"
	if got := strings.Join(Explanation(e, at), "\n"); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestExplanation(t *testing.T) {
	said := func(text string) api.Reason { return reason.Text.New(text) }
	for _, c := range []struct {
		result         api.FilterResult
		reason, remedy string
	}{
		{api.FilterResult{Filter: api.Filter{Kind: api.FilterMemory}, Need: 512, Least: 96, Most: 128},
			"not enough memory on both nodes (512 MiB requested, 96 to 128 MiB free)",
			"if the task requested 416 MiB less memory"},
		{api.FilterResult{Filter: api.Filter{Kind: api.FilterReady}, Seen: reason.NodeStatus.New("down")},
			"both nodes are not ready (down)", "if the node were ready"},
		{api.FilterResult{Filter: api.Filter{Kind: api.FilterDriver, Name: "docker"},
			Seen: reason.DriverMissing.New()},
			"driver docker is not available on both nodes (not detected)",
			"if its docker driver could run the task"},
		{api.FilterResult{Filter: api.Filter{Kind: api.FilterConstraint, Name: "attr.class = edge"},
			Seen: said("core")},
			"both nodes do not meet constraint attr.class = edge (found: core)",
			"if the task did not require constraint attr.class = edge"},
		{api.FilterResult{Filter: api.Filter{Kind: api.FilterPort, Name: "80"},
			Seen: reason.PortHeld.New()},
			"port 80 is in use on both nodes (used by another instance)", "if the task did not require static port 80"},
		{api.FilterResult{Filter: api.Filter{Kind: api.FilterVolume, Name: "data"},
			Seen: reason.VolumeMissing.New("data")},
			"volume data is missing on both nodes", "if the node had volume data"},
		{api.FilterResult{Filter: api.Filter{Kind: api.FilterVolume, Name: "data"},
			Seen: reason.VolumeReadOnly.New("data")},
			"volume data is read-only on both nodes", "if volume data allowed the requested access mode"},
		{api.FilterResult{Filter: api.Filter{Kind: api.FilterFreeVolume, Name: "data"},
			Seen: reason.VolumeHeld.New(1, 2)},
			"volume data is in use on both nodes (1 writer and 2 readers)", "if volume data were free"},
	} {
		e := &api.Explanation{
			Task:    "db",
			Wanted:  1,
			Nodes:   2,
			Filters: []api.FilterCount{{FilterResult: c.result, Nodes: 2}},
		}
		if got, want := strings.Join(Explanation(e, time.Time{}), "\n"),
			"db: 1 of 1 instance not placed: "+c.reason; got != want {
			t.Errorf("%q, want %q", got, want)
		}
		d := &api.NodeDiagnosis{Failures: []api.FilterFailure{{FilterResult: c.result}}}
		if got := remedy(d); got != c.remedy {
			t.Errorf("%q, want %q", got, c.remedy)
		}
	}
}

func TestVolumeLimit(t *testing.T) {
	filter := func(kind api.FilterKind, name string) api.Filter { return api.Filter{Kind: kind, Name: name} }
	failure := func(f api.Filter) api.FilterFailure {
		return api.FilterFailure{FilterResult: api.FilterResult{Filter: f}}
	}
	data, logs := filter(api.FilterVolume, "data"), filter(api.FilterVolume, "logs")
	d := &api.TaskDiagnosis{
		Filters: []api.Filter{filter(api.FilterReady, ""), data, filter(api.FilterFreeVolume, "data")},
		Nodes: []api.NodeDiagnosis{{Name: "n1", Failures: []api.FilterFailure{failure(data)}},
			{Name: "n2", Failures: []api.FilterFailure{failure(filter(api.FilterFreeVolume, "data"))}}},
	}
	check := func(want string) {
		t.Helper()
		if got := volumeLimit(d); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	check("Limited to n2 by volume data")
	d.Filters = append(d.Filters, logs)
	check("Limited to n2 by volumes data and logs")
	for _, more := range []string{"n7", "n3", "n4", "n5", "n6"} {
		d.Nodes = append(d.Nodes, api.NodeDiagnosis{Name: more})
	}
	check("Limited to 6 of 7 nodes by volumes data and logs")
	d.Nodes = d.Nodes[:1]
	check("No node has volumes data and logs")
	d.Nodes[0].Failures = nil
	check("")
}

func TestNodeLossCheck(t *testing.T) {
	for want, s := range map[string]api.NodeLossCheck{
		"yes, no instance would have to move": {Tolerated: api.ToleratedYes},
		"yes. Without n1, the other nodes would be 71% full (memory)": {Tolerated: api.ToleratedYes, Nodes: 3,
			Checked:   3,
			WorstLoss: &api.WorstLoss{Name: "n1", Percent: 70.6, Resource: "memory"}},
		"probably. Cube has only checked 250 of 5000 nodes": {
			Tolerated: api.ToleratedUnknown, Nodes: 5000,
			Checked: 250},
		"no. Without n1, web[0] can't run: no other node is ready": {Tolerated: api.ToleratedNo,
			Nodes: 1, Checked: 1, Failing: 1,
			Critical: []api.NodeLoss{{Name: "n1", Missing: 1, Instance: "web[0]",
				Lacks: api.Filter{Kind: api.FilterReady}}}},
		"no. Each machine has data that can't move": {Tolerated: api.ToleratedNo, Nodes: 2, Checked: 2, Failing: 2,
			Critical: []api.NodeLoss{{Name: "n1", Lacks: api.Filter{Kind: api.FilterVolumeData}},
				{Name: "n2", Lacks: api.Filter{Kind: api.FilterHostPath}}}},
		"no. Without n1, web[0] and 2 more can't run. The cluster also needs 1 other node. Cube has only checked 20 of 900 nodes": {
			Tolerated: api.ToleratedNo, Nodes: 900, Checked: 20, Failing: 2,
			Critical: []api.NodeLoss{{Name: "n1", Missing: 3, Instance: "web[0]"}}},
	} {
		if got := NodeLossCheck(&s); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestNodeWithoutTheDataIsNoClosestMatch(t *testing.T) {
	lacking := api.FilterFailure{FilterResult: api.FilterResult{Filter: api.Filter{Kind: api.FilterVolumeData}}}
	d := &api.TaskDiagnosis{Nodes: []api.NodeDiagnosis{{Name: "m3", Failures: []api.FilterFailure{lacking}}}}
	PlainDiagnosis(d)
	if got := ClosestMatch(d) + d.Nodes[0].Remedy + whatWouldFit(&d.Nodes[0]); got != "" {
		t.Errorf("got %q", got)
	}
}
