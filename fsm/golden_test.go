package fsm

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/balance"
	"cube/internal/model"
)

//go:generate go test -vet=off -run ^Test(GoldenHistory|VersionSum)${DOLLAR} -rewrite

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

// story returns a cluster with nearly every kind of row.
func story(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.ok(&RegisterNode{Node: testNode("n3")})
	c.ok(&NodeReady{Node: "n3", Incarnation: 1})
	c.request("r1", &RegisterJobs{Jobs: []*api.Job{testJob("web", api.JobService, 3), testJob("sum", api.JobBatch, 3)}})
	p := c.plan("web", api.EvalBlocked)
	c.put(p, 0, "n1", 20001, 20002)
	c.put(p, 1, "n2", 20001)
	c.put(p, 2, "n9")
	p.Jobs[0].Explanations = []api.Explanation{{Task: "web", Wanted: 3, Placed: 2, Nodes: 3}}
	c.ok(&CommitPlan{Plan: p})
	c.ok(&CommitPlan{Plan: c.plan("web", api.EvalBlocked)})
	web := c.live("web")
	sum := c.run("sum", 3, "n2", "n3")
	c.report(web[0], api.PhaseRunning)
	c.report(web[1], api.PhaseFailed, func(st *model.AllocationStatus) {
		st.Failure = model.FailurePortTaken
		st.Port = 20001
		st.Message = "port 20001 is taken"
		st.ExitCode = 1
		st.FinishedAt = 77
	})
	c.report(sum[0], api.PhaseComplete)
	c.report(sum[1], api.PhaseRunning)
	c.ok(&StopAllocation{ID: sum[1]})
	c.ok(&SetEligibility{Node: "n3", Ineligible: true})
	c.ok(&NodesDown{Nodes: []string{"n3"}, Reason: "silent"})
	changed := testJob("web", api.JobService, 2)
	changed.Tasks[0].Image = "newer"
	c.register(changed)
	p = c.plan("web", api.EvalComplete)
	c.put(p, 0, "n2").Replaces = web[0]
	p.Jobs[0].Stops = []model.Stop{{Allocation: web[0], Reason: "a newer version"}}
	c.ok(&CommitPlan{Plan: p})
	c.register(testJob("old", api.JobService, 1))
	c.ok(&StopJob{Name: "old"})
	c.ok(&Reap{Jobs: []string{"old"}, Allocations: []api.ID{web[0]}})
	c.ok(&RaiseEpoch{Trust: &TrustState{Trust: model.Trust{Version: 1}}})
	c.ok(&SetTrust{Trust: model.Trust{Version: 2, Root: []byte("root")}})
	c.refused(api.CodeBusy, &SetTrust{Trust: model.Trust{Version: 2}})
	for _, id := range []string{"used", "revoked"} {
		c.ok(&InviteMachines{Invitation: api.NodeInvitation{ID: id, Role: api.RoleClient, Remaining: 2,
			Expires: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)}})
	}
	c.ok(&RevokeNodeInvitation{ID: "revoked"})
	c.ok(&AcceptMember{Member: api.MemberKey{ID: "n4", Role: api.RoleClient}, Invitation: "used"})
	c.ok(&RevokeMember{ID: "n4"})
	sick := testNode("n1")
	sick.Drivers["docker"] = api.DriverInfo{Detected: true, Fault: api.FaultEngine, Reason: "hung"}
	c.ok(&RegisterNode{Node: sick})
	c.ok(&EnginesLost{Nodes: []string{"n1"}})
	return c
}

// deviceStory returns a cluster with device claims. Some of the claimed devices no longer exist on their node.
func deviceStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1")
	c.ok(&RegisterNode{Node: deviceNode("n2", "gpu:A100:a0,a1", "gpu:T4:t0,t1"), Ready: true})
	c.register(deviceJob("train", 3, api.DeviceRequest{Type: "gpu", Count: 2, Share: api.WholeDevice}))
	c.register(deviceJob("serve", 4, api.DeviceRequest{Type: "gpu", Count: 1, Share: 250}))
	p := c.plan("train", api.EvalBlocked)
	c.put(p, 0, "n2").Devices = claims("gpu", api.WholeDevice, "a1", "a0")
	c.put(p, 1, "n2").Devices = claims("gpu", api.WholeDevice, "t0", "a0")
	c.ok(&CommitPlan{Plan: p})
	p = c.plan("serve", api.EvalComplete)
	for slot := range uint32(4) {
		c.put(p, slot, "n2").Devices = claims("gpu", 250, []string{"t0", "t0", "t1", "t1"}[slot])
	}
	c.ok(&CommitPlan{Plan: p})
	c.report(c.live("serve")[1], api.PhaseFailed)
	c.report(c.live("train")[0], api.PhaseRunning)
	c.ok(&RegisterNode{Node: deviceNode("n2", "fpga::t0", "gpu:A100:a0,a2")})
	return c
}

// historyStory returns a cluster with reverted jobs, and with versions that have submitters and tags.
func historyStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1")
	signed := func(count int, image string) *RegisterJobs {
		j := testJob("web", api.JobService, count)
		j.Tasks[0].Image, j.SubmittedBy = image, "ada@host"
		return &RegisterJobs{Jobs: []*api.Job{j}}
	}
	c.request("r1", signed(2, "one"))
	c.run("web", 2, "n1")
	c.ok(&TagVersion{Name: "web", Version: "1", Tag: "good"})
	c.ok(signed(2, "two"))
	c.request("r2", &RevertJob{Name: "web", To: api.VersionPrevious})
	c.request("r3", &ScaleJob{Name: "web", Count: 3})
	for i := range 11 {
		c.ok(signed(2+i, "three"))
	}
	c.ok(&TagVersion{Name: "web", Version: api.VersionCurrent, Tag: "late"})
	c.refused(api.CodeConflict, &RevertJob{Name: "web", To: "1", CheckIndex: new(uint64)})
	return c
}

// healthStory returns a cluster with running instances that are not healthy.
func healthStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 5))
	ids := c.run("web", 5, "n1", "n2")
	for i, h := range []api.HealthStatus{api.HealthUnknown, api.HealthHealthy, api.HealthUnhealthy,
		api.HealthUnhealthy} {
		c.report(ids[i], api.PhaseRunning, health(h),
			func(st *model.AllocationStatus) { st.Message = api.Reason("check web: " + h.String()) })
	}
	c.report(ids[4], api.PhaseFailed, health(api.HealthUnhealthy),
		func(st *model.AllocationStatus) { st.Failure = model.FailureCheck })
	c.report(ids[3], api.PhasePending, func(st *model.AllocationStatus) { st.Restarts = 1 })
	return c
}

// killStory returns a cluster with an instance that has lost a process.
func killStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 1))
	c.report(c.run("web", 1, "n1")[0], api.PhaseRunning,
		says(reason.Killed.New(1, reason.ChildMemory.New(64))))
	return c
}

// shutdownDelayStory returns a cluster with a job and instances that stop without a shutdown delay.
func shutdownDelayStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 3))
	c.register(testJob("api", api.JobService, 2))
	web := c.run("web", 3, "n1", "n2")
	c.run("api", 2, "n1")
	c.ok(&StopAllocation{ID: web[1], NoShutdownDelay: true})
	c.ok(&StopJob{Name: "api"})
	c.ok(&StopJob{Name: "api", NoShutdownDelay: true})
	return c
}

// drainStory returns a cluster with ineligible nodes, and with active and completed drains.
func drainStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1", "n2", "n3", "n4")
	c.register(testJob("web", api.JobService, 2))
	web := c.run("web", 2, "n1", "n2")
	c.ok(&DrainNode{Node: "n1", Begin: &api.DrainRequest{Message: "kernel update"}})
	c.ok(&DrainNode{Node: "n2", Begin: &api.DrainRequest{Deadline: time.Minute, IgnoreSystem: true}})
	c.ok(&DrainNode{Node: "n3", Begin: &api.DrainRequest{Force: true}})
	c.ok(&SetEligibility{Node: "n4", Ineligible: true})
	c.wait(2 * time.Minute)
	c.ok(&DrainNode{Node: "n2"})
	c.report(web[0], api.PhaseFailed)
	c.ok(&DrainNode{Node: "n1"})
	c.ok(&DrainNode{Node: "n4", Begin: &api.DrainRequest{}})
	c.ok(&SetEligibility{Node: "n3"})
	return c
}

// restartStory returns a cluster with restarts of whole jobs and of single instances. Some are complete, and one
// carries over into a newer version.
func restartStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 3))
	c.register(testJob("sum", api.JobBatch, 2))
	web, sum := c.run("web", 3, "n1", "n2"), c.run("sum", 2, "n1")
	c.report(web[0], api.PhaseRunning)
	c.report(sum[0], api.PhaseComplete)
	c.judge(model.StepSucceed, "")
	c.request("r1", &RestartJob{Name: "web", RestartRequest: api.RestartRequest{Instances: []int{2, 0}}})
	c.refused(api.CodeConflict, &RestartJob{Name: "web"})
	c.judge(model.StepFail, "web[0] failed")
	c.ok(&RestartJob{Name: "web"})
	c.register(imageJob("web", "v4", 3))
	c.ok(&RestartJob{Name: "sum", RestartRequest: api.RestartRequest{Task: "sum"}})
	return c
}

// rebalanceStory returns a cluster with a rebalance that has a move in progress.
func rebalanceStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1", "n2", "n3")
	c.register(testJob("web", api.JobService, 3))
	web := c.run("web", 3, "n1", "n3")
	for _, id := range web {
		c.report(id, api.PhaseRunning)
	}
	c.judge(model.StepSucceed, "")
	c.ok(&Rebalance{Begin: &balance.Request{Budget: api.RebalanceBudget{MaxMoves: 3, MinGain: 0.5},
		Moves: append(c.moves("n2", web[0]), c.moves("n1", web[1], web[1])...)}})
	c.ok(&Rebalance{})
	return c
}

// TestGoldenHistory replays the logs in testdata and compares the result with the snapshots next to them. Entries must
// keep their meaning within an FSM version. Both states are compared in the current format, so new fields do
// not matter.
//
// To regenerate the files after a deliberate change, run go test ./fsm -run TestGoldenHistory -rewrite. That leaves the
// logs of releases alone: see TestFrozenVersions.
func TestGoldenHistory(t *testing.T) {
	events := &recorder{}
	for name, story := range goldenStories() {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join("testdata", name)
			if *rewrite || *freeze {
				writeGolden(t, file, story(t))
			}
			log, logErr := os.ReadFile(file + ".log")
			raw, snapshotErr := os.ReadFile(file + ".snapshot")
			if err := errors.Join(logErr, snapshotErr); err != nil {
				t.Fatal(err)
			}
			m := newAt(LatestVersion)
			m.Observe(events)
			replayed := replay(t, m, splitLog(t, file, log, LatestVersion), 0).Snapshot()
			m = New()
			if err := m.Restore(bytes.NewReader(raw)); err != nil {
				t.Fatal(err)
			}
			if errs := Check(m.Snapshot()); len(errs) > 0 {
				t.Fatal(errs)
			}
			equal(t, "the state that the log leads to", hex(replayed), hex(m.Snapshot()))
		})
	}
	for _, kind := range model.EventTypes() {
		if !slices.ContainsFunc(events.events, func(e model.Event) bool { return e.Type == kind }) {
			t.Errorf("no golden log has an event %q: add one to a story", kind)
		}
	}
}

// splitLog returns the entries in a log file and checks that this build encodes them identically.
func splitLog(t *testing.T, file string, raw []byte, version uint16) (log [][]byte) {
	for r := newReader(raw, version); len(r.B) > 0; {
		entry := r.Bytes()
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		log = append(log, entry)
		c, err := Decode(entry)
		if err != nil {
			t.Fatal(err)
		}
		again, err := c.EncodeFor(version)
		if err != nil {
			t.Fatal(err)
		}
		compact := c.Kind == kindOf(&CommitPlan{}) || c.Kind == kindOf(&UpdateStatuses{})
		if compact && !bytes.Equal(again, entry) {
			t.Fatalf("%s, entry %d: the encoding has changed", file, len(log))
		}
	}
	return log
}

func hex(s *Snapshot) string { return fmt.Sprintf("%x", s.Fingerprint()) }

func joinLog(log [][]byte) []byte {
	var w writer
	for _, entry := range log {
		w.Bytes(entry)
	}
	return w.B
}

func writeGolden(t *testing.T, file string, c *cluster) {
	files := map[string][]byte{".log": joinLog(c.log), ".snapshot": persisted(t, c.m.Snapshot())}
	for ending, content := range files {
		if err := os.WriteFile(file+ending, content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// goldenStories returns the stories that have files in testdata, by name.
func goldenStories() map[string]func(failer) *cluster {
	return map[string]func(failer) *cluster{
		"basics": story, "devices": deviceStory, "versions": historyStory, "health": healthStory,
		"kill":       killStory,
		"stop":       shutdownDelayStory,
		"everynode":  everyNodeStory,
		"deployment": deploymentStory, "timeline": timelineStory, "retry": retryStory, "drain": drainStory,
		"restart": restartStory,
		"launch":  launchStory, "rebalance": rebalanceStory, "dispatch": dispatchStory, "disconnect": disconnectStory,
		"volume": volumeStory, "refusal": refusalStory, "host-path": hostPathStory,
		"recover":     recoverStory,
		"write-lock":  writeLockStory,
		"eligibility": eligibilityStory, "secret": secretStory, "certificate": certificateStory,
	}
}
