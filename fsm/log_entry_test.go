package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"testing"
	"time"

	"cube/api"
	"cube/fsm/backupstate"
	"cube/fsm/balance"
	"cube/fsm/deployment"
	"cube/fsm/launch"
	"cube/internal/model"
	"cube/internal/protocol/wire"
)

// everyCommand returns a command of each kind. Commands with a compact format have all their fields set.
func everyCommand() []*Command {
	job := testJob("web", api.JobService, 3)
	job.Tasks[0].Config = map[string]any{"privileged": true, "size": 3.5}
	job.Tasks[0].Env = map[string]string{"A": "<&>", "B": ""}
	job.Tasks[0].Ports = []api.Port{{Label: "http", To: 80}}
	job.Source = &api.Source{FileName: "web.hcl", HCL: "task \"web\" {}\n"}
	plan := &model.Plan{BaseIndex: 99, Jobs: []model.JobPlan{
		{
			Evaluation:     api.MakeID(1, 7),
			Job:            "web",
			JobModifyIndex: 1 << 40,
			Status:         api.EvalBlocked,
			Message:        "not all",
			Explanations: []api.Explanation{
				{
					Task:   "web",
					Wanted: 3,
					Placed: 2,
					Nodes:  2,
					Filters: []api.FilterCount{
						{
							FilterResult: api.FilterResult{
								Filter: api.Filter{Kind: api.FilterMemory},
								Need:   1024,
								Least:  96,
								Most:   96,
							},
							Nodes: 2,
						},
					},
					Nearest: &api.NearestMiss{
						Node:         "n1",
						FilterResult: api.FilterResult{Filter: api.Filter{Kind: api.FilterMemory}},
					},
				}},
			Placements: []model.Placement{
				{
					Task:     "web",
					Slot:     1,
					Version:  3,
					Node:     "n1",
					Replaces: api.MakeID(0, 9),
					Held:     oneSize,
					Ports:    []api.PortBinding{{Label: "http", Host: 20001, To: 80}, {Label: "x", Host: 1}},
				},
				{Task: "web", Slot: 0, Version: 3, Node: "n2", Held: oneSize},
				{
					Task:    "web",
					Slot:    1<<32 - 1,
					Version: 1<<64 - 1,
					Node:    "n1",
					Held:    api.Resources{CPU: -1, Memory: 1 << 60, Disk: 3},
				}},
			Stops:   []model.Stop{{Allocation: 9, Reason: "older"}, {Allocation: 2, Reason: "older"}},
			InPlace: []api.ID{5, 4, api.MakeID(1<<32-1, 1<<32-1)},
		},
		{Job: "gone", Status: api.EvalComplete}}}
	devices := &model.Plan{
		BaseIndex: 1,
		Jobs: []model.JobPlan{{Job: "web", Status: api.EvalComplete, Placements: []model.Placement{
			{
				Task: "web",
				Node: "n1",
				Devices: []api.DeviceClaim{
					{Type: "gpu", ID: "GPU-1", Share: 250},
					{Type: "gpu", ID: "GPU-2", Share: -1},
				},
			},
			{
				Task: "web",
				Slot: 1,
				Node: "n1",
			}, {Task: "web", Slot: 2, Node: "n2",
				Devices: []api.DeviceClaim{{Type: "fpga", ID: "GPU-1", Share: 1 << 40}}}}}},
	}
	beside := &model.Plan{
		BaseIndex: 1,
		Jobs: []model.JobPlan{{Job: "web", Status: api.EvalComplete, Placements: []model.Placement{
			{Task: "web", Node: "n1", Replaces: 3, Beside: true}, {Task: "web", Slot: 1, Node: "n1", Replaces: 4}}}},
	}
	preempt := &model.Plan{
		BaseIndex: 1,
		Jobs: []model.JobPlan{{Job: "web", Status: api.EvalBlocked, Preemptions: []model.Preemption{
			{Allocation: 7, Job: "sum", Reason: "gives way"}, {Allocation: 3, Job: "web", Reason: "gives way"}},
			Reservations: []api.Reservation{{Node: "n1", Resources: oneSize}}}, {Job: "db", Status: api.EvalComplete}},
	}
	retried := &model.Plan{
		BaseIndex: 1,
		Jobs: []model.JobPlan{
			{Job: "web", Status: api.EvalWaiting, WakeAt: 1_700_000_000_000_000_000, Placements: []model.Placement{
				{
					Task:     "web",
					Node:     "n1",
					Replaces: 3,
					Tracker:  model.RescheduleTracker{Since: -1, Used: 3, Streak: 1<<32 - 1},
				}, {Task: "web", Slot: 1, Node: "n1"}}},
			{Job: "sum", Status: api.EvalBlocked, WakeAt: 1},
			{Job: "gone", Status: api.EvalComplete},
		},
	}
	reports := []NodeReport{{Node: "n1", Statuses: []model.AllocationStatus{
		{
			ID:         9,
			Seq:        4,
			Restarts:   2,
			Phase:      api.PhaseFailed,
			Failure:    model.FailureOOM,
			ExitCode:   -1,
			Signal:     9,
			Port:       65535,
			Message:    "killed",
			StartedAt:  1_700_000_000_000,
			FinishedAt: 1_700_000_000_500,
		},
		{ID: 3, Seq: 1 << 60, Phase: api.PhaseRunning, Health: api.HealthUnhealthy, StartedAt: 5}}}, {Node: "n2"}}
	signed, nine := testJob("web", api.JobService, 1), uint64(9)
	signed.SubmittedBy = "ada@host"
	var out []*Command
	for _, body := range []Body{&InitCluster{ClusterID: "c1"},
		&RegisterJobs{Jobs: []*api.Job{job, testJob("sum", api.JobBatch, 0)}}, &StopJob{Name: "web"},
		&StopAllocation{ID: 7}, &StopAllocation{ID: 7, NoShutdownDelay: true},
		&StopJob{Name: "web", NoShutdownDelay: true}, &RegisterNode{Node: testNode("n1"), Ready: true},
		&NodeReady{Node: "n1", Incarnation: 1<<64 - 1},
		&EnginesLost{Nodes: []string{"n1"}},
		&NodesDown{Nodes: []string{"n1", "n2"}, Reason: "silent"}, &SetEligibility{Node: "n1"},
		&SetEligibility{Node: "n1", Ineligible: true, Reason: "new disks"},
		&DrainNode{Node: "n1", Begin: &api.DrainRequest{Deadline: time.Minute, Message: "disk"}},
		&DrainNode{Node: "n1", Cancel: &api.CancelDrainRequest{KeepIneligible: true}}, &DrainNode{Node: "n1"},
		&Rebalance{Begin: &balance.Request{Budget: api.RebalanceBudget{MaxMoves: 2, Per: time.Hour, MinGain: 0.5},
			Moves: []model.Move{{Allocation: 7, Job: "web", Task: "web", Slot: 3, From: "n1", To: "n2", Gain: 12.25}}}},
		&Rebalance{Cancel: true}, &Rebalance{}, &CommitPlan{Plan: plan},
		&CommitPlan{Plan: &model.Plan{}}, &CommitPlan{Plan: devices}, &CommitPlan{Plan: beside},
		&CommitPlan{Plan: preempt}, &CommitPlan{Plan: retried}, &UpdateStatuses{Reports: reports},
		&UpdateStatuses{},
		&Reap{Allocations: []api.ID{1}, Evaluations: []api.ID{2}, Jobs: []string{"web"}, Nodes: []string{"n1"}},
		&SetSecrets{Secrets: []SetSecret{{Name: "db", Sealed: []byte{0, 255}}}},
		&SetSecret{Name: "db", Sealed: []byte{0, 255}},
		&RevertSecret{Name: "db", SecretRevert: api.SecretRevert{To: 1}},
		&DeleteSecret{Name: "db"},
		&SetCertificate{Certificate: CustomCertificate{Name: "shop"}, IfIndex: 3},
		&DeleteCertificate{Name: "shop"},
		&UpdateACME{Hosts: []ACMEHost{{Host: "a.test"}}, Delete: []string{"b.test"}},
		&RenewCertificate{Host: "a.test"},
		&DeleteVolume{Node: "n1", Volume: "data", NoUndo: true},
		&RecordVolumeSizes{Node: "n1", Sizes: map[string]int64{"data": 7}},
		&SetEdgePermission{Node: "n1", Allowed: true}, &RenameNode{Node: "n1", Name: "db"},
		&SetMaintenance{"web", api.MaintenanceRequest{Host: "a.test", On: true, Page: "<p>"}},
		&SetRouteFailures{"web", []api.RouteFailure{{Route: "a.test", Cause: api.OutcomeError, Percent: 50}}},
		&RecordRefusedUpload{"shop", "web"},
		&SetEdgeRecords{"n1", "a.test", []api.EdgeRecord{{Name: "a.test", State: api.EdgeRecordAdding}}},
		&SetSettings{Settings: api.Settings{UI: api.UIHost{Host: "cube.test"}, Webhooks: []api.Webhook{{Name: "ops"}},
			Network: api.NetworkSettings{Range: "100.80.0.0/15"}}},
		&GrantRestartLock{Server: "s1", Boot: 1 << 63, After: 9},
		&PutImage{ImagePush: api.ImagePush{Namespace: "shop", Name: "web", Tag: "7"}, Architecture: "amd64", Since: 3},
		&DeleteImage{api.ImageRemoval{Namespace: "shop", Image: "web:7"}},
		&ExpireImages{},
		&RewindClock{To: 1},
		&RecordProblems{Put: []model.ProblemRecord{{ID: "a"}}, Delete: []string{"b"}},
		&AdvanceNotifyCursor{NotifyCursor{Receiver: "ops", Position: 3,
			Suppressed: map[api.NotifyEvent]int{api.NotifyDeploymentFailed: 2}}},
		&SetQuota{Namespace: "shop", Change: api.Quota{CPU: new(int64)}},
		&DeletePreview{Namespace: "review--1", IfExpired: true},
		&RaiseFSMVersion{Version: 1}, &RaiseEpoch{Above: 1}, &RemoveNode{Node: "n1", Force: true},
		&SetTrust{Trust: model.Trust{Version: 2}}, &AcceptMember{Invitation: "i"}, &RevokeMember{ID: "n1"},
		&InviteMachines{Invitation: api.NodeInvitation{ID: "i"}}, &RevokeNodeInvitation{ID: "i"},
		&GrantRole{Subject: "user:ada", GrantRequest: api.GrantRequest{Who: "ada", Role: api.RoleCI, For: time.Hour}},
		&RevokeRoles{Subjects: []string{"user:ada"}}, &RecordAccess{},
		&IssueToken{Token: tokenKey("a"), Invitation: "b"}, &RevokeTokens{Subject: "user:ada"}, &RenewLogin{ID: "a"},
		&MoveVolume{Volume: "data", From: "n1", To: "n2"}, &ReleaseVolume{Node: "n1", Volume: "data"},
		&Resume{}, &HandOverVolume{From: "db", Source: "data", To: "new", Kind: api.VolumeOwn},
		&ReleaseWriteLocks{Node: "n1"}, &ReleaseHostPath{Node: "n1", Path: "/srv"},
		&ScheduleVolumeBackups{Volume: VolumeRef{Name: "data", ID: "1"}, Every: 1}, &RecordVolumeBackup{To: "/backups"},
		&RecordVolumeLog{To: "/backups", Log: backupstate.Log{On: true}},
		&AdvanceRollback{Copy: "1", Stage: RollbackConfirmed}, &RecordDatabase{Lineage: "1"},
		&ChangeLeases{Node: "n1", Volumes: []string{"data"}, Step: LeaseFence},
		&ChangeStandby{Volume: "data", Step: StandbyAdvance, Stage: api.StandbyJoining},
		&PromoteStandby{Volume: "data", Promotion: api.PromotionFailover},
		&SetRecovery{NodeID: "n1", Steps: []api.AcceptedStep{{Volume: "data"}}},
		&RecordSignOfLife{Term: 2}, &RestoreVolume{From: "n1", To: "n2"},
		&RecordRehearsal{Lineages: map[string]string{"data": "1"}},
		&AdvanceVolumeMove{ID: "1", Stage: api.MoveCopying, Copied: 1, Total: 2},
		&RegisterJobs{Jobs: []*api.Job{signed}, CheckIndex: &nine},
		&TagVersion{Name: "web", Version: "3", Tag: "stable"},
		&TagVersion{Name: "web", Tag: "stable", Remove: true},
		&RevertJob{Name: "web", To: "stable", CheckIndex: &nine},
		&ChangeDeployment{ID: 9, DeploymentAction: api.DeploymentAction{Action: api.DeploymentFail, Reason: "slow"}},
		&AdvanceDeployments{Moves: []deployment.Step{{ID: 9, Seen: 8, To: model.StepFail, Reason: "web[0] failed",
			Healthy: 2, Tasks: []api.DeploymentTask{{Task: "web", Desired: 3}}}}},
		&ScaleJob{Name: "shop", Task: "web", CheckIndex: &nine},
		&RestartJob{Name: "shop", RestartRequest: api.RestartRequest{Task: "web", Instances: []int{0, 2},
			CheckIndex: &nine}}, &RestartJob{Name: "web"},
		&LaunchJob{launch.Request{Name: "backup", Time: 1_763_863_200, Missed: true}},
		&LaunchJob{launch.Request{Name: "resize", Dispatch: &api.DispatchRequest{Payload: []byte{0, 255},
			Meta: map[string]string{"size": "<&>"}, ID: "a"}}}} {
		out = append(
			out,
			&Command{Kind: kindOf(body), RequestID: "r-1", At: time.Date(2026, 11, 23, 0, 0, 0, 1, time.UTC).UnixNano(),
				Who: "ada", Why: "to see", Body: body},
		)
	}
	return out
}

func encoded(t testing.TB, c *Command) []byte {
	t.Helper()
	b, err := c.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestEncodeDecodeCommands(t *testing.T) {
	kinds := map[Kind]bool{}
	for _, c := range everyCommand() {
		raw := encoded(t, c)
		got, err := Decode(raw)
		if err != nil {
			t.Fatalf("%s: %v", c.Kind, err)
		}
		if !reflect.DeepEqual(got, c) {
			t.Fatalf("%s: got %+v, want %+v", c.Kind, got.Body, c.Body)
		}
		if again := encoded(t, got); !bytes.Equal(again, raw) {
			t.Fatalf("%s: the encoding changed after a round trip", c.Kind)
		}
		kinds[c.Kind] = true
	}
	equal(t, "kinds", len(kinds), len(knownCommands()))
}

func TestDecodeErrors(t *testing.T) {
	raw := encoded(t, &Command{Body: &StopJob{Name: "web"}})
	reseal := func(edit func([]byte)) []byte {
		b := bytes.Clone(raw)
		edit(b)
		binary.LittleEndian.PutUint32(b[crcOffset:], entryCRC(b))
		return b
	}
	for _, tc := range []struct {
		name string
		raw  []byte
		want error
	}{
		{"nothing", nil, ErrDamaged},
		{"cut short", raw[:len(raw)-1], ErrDamaged},
		{"one byte more", append(bytes.Clone(raw), 0), ErrDamaged},
		{"one byte more, sealed", reseal(func([]byte) {})[:len(raw):len(raw)], nil},
		{"a kind to come", reseal(func(b []byte) { b[0] = 200 }), ErrUnknownKind},
		{"no kind", reseal(func(b []byte) { b[0] = 0 }), ErrUnknownKind},
		{"no format", reseal(func(b []byte) { b[1] = 0 }), ErrDamaged},
		{"a format to come", reseal(func(b []byte) { b[1] = byte(LatestVersion + 1) }), ErrNewer},
		{"another kind's body", reseal(func(b []byte) { b[0] = byte(kindOf(&CommitPlan{})) }), ErrDamaged},
		{"a field to come", reseal(func(b []byte) { copy(b[bytes.Index(b, []byte("Name")):], "Fame") }), ErrDamaged},
		{"newer FSM version", encoded(t, &Command{Body: &RaiseFSMVersion{Version: LatestVersion + 1}}), ErrNewer},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, err := Decode(tc.raw)
			if !errors.Is(err, tc.want) || (err == nil) != (tc.want == nil) {
				t.Fatalf("got %v, want %v", err, tc.want)
			}
			for _, other := range []error{ErrDamaged, ErrUnknownKind, ErrNewer} {
				if other != tc.want && errors.Is(err, other) {
					t.Fatalf("%v is %v too", err, other)
				}
			}
		})
	}
}

func TestDecodeDetectsFlippedBytes(t *testing.T) {
	for _, c := range everyCommand() {
		raw := encoded(t, c)
		for i := range raw {
			bad := bytes.Clone(raw)
			bad[i] ^= 0x10
			if _, err := Decode(bad); !errors.Is(err, ErrDamaged) {
				t.Fatalf("%s, byte %d flipped: %v", c.Kind, i, err)
			}
		}
	}
}

func TestEncodeErrors(t *testing.T) {
	for _, c := range []*Command{{}, {Body: &CommitPlan{}},
		{Body: &CommitPlan{Plan: &model.Plan{Jobs: []model.JobPlan{{Status: "odd"}}}}}} {
		if _, err := c.Encode(); err == nil {
			t.Fatalf("%+v was encoded", c)
		}
	}
	r := New().Apply(1, &Command{})
	equal(t, "an empty command", api.CodeOf(r.Err), api.CodeInternal)
	r = New().Apply(1, &Command{Body: &CommitPlan{}})
	equal(t, "no plan", api.CodeOf(r.Err), api.CodeInvalid)
}

// FuzzDecode adds a valid checksum to each input, so that the fuzzer reaches the decoders of the bodies.
func FuzzDecode(f *testing.F) {
	for _, c := range everyCommand() {
		body, err := encodeBody(c.Body, LatestVersion)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(uint8(c.Kind), body)
	}
	f.Fuzz(func(t *testing.T, kind uint8, body []byte) {
		w := wire.Writer{B: []byte{kind, byte(LatestVersion), 0, 0, 0, 0, 0, 0, 0, 0}}
		w.Bytes(body)
		binary.LittleEndian.PutUint32(w.B[crcOffset:], entryCRC(w.B))
		c, err := Decode(w.B)
		if err != nil {
			return
		}
		m := New()
		m.Apply(1, &Command{Body: &RegisterNode{Node: testNode("n1"), Ready: true}})
		m.Apply(2, &Command{Body: &RegisterJobs{Jobs: []*api.Job{testJob("web", api.JobService, 3)}}})
		m.Apply(3, c)
		if errs := Check(m.Snapshot()); len(errs) > 0 {
			t.Fatal(errs)
		}
		if again := encoded(t, c); len(again) == 0 {
			t.Fatal("failed to encode the decoded command")
		}
	})
}
