package fsm

import (
	"slices"
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// applyExpectingLoss applies a command that the guard must refuse for these kinds of loss, and then accepts them.
func (c *cluster) applyExpectingLoss(body Body, want ...api.LossKind) {
	c.t.Helper()
	if got := c.applyAcceptingLoss(body); !slices.Equal(got, want) {
		c.t.Fatalf("%T: got the losses %v, want %v", body, got, want)
	}
}

// applyAcceptingLoss applies a command, and accepts whatever it loses.
func (c *cluster) applyAcceptingLoss(body Body) (kinds []api.LossKind) {
	c.t.Helper()
	r := c.apply(body)
	if losses := api.LossesOf(r.Err); len(losses) > 0 {
		var clearance Clearance
		for _, l := range losses {
			kinds = append(kinds, l.Kind)
			clearance.Loss = append(clearance.Loss, l.Name)
			if l.Kind == api.LossSecondWriter {
				clearance.Disproved = append(clearance.Disproved, l)
			}
		}
		r = c.propose(&Command{At: c.at, Who: "test", Body: body}, clearance)
	}
	if r.Err != nil {
		c.t.Fatalf("%T: %v", body, r.Err)
	}
	return kinds
}

// dbWith returns the submission of a boundCluster's job after some edits.
func dbWith(edits ...func(*api.Task)) Body {
	j := withVolume("db", 1, "data", api.AccessSingleWriter)
	for _, edit := range edits {
		edit(j.Tasks[0])
	}
	return &RegisterJobs{Jobs: []*api.Job{j}}
}

func otherSource(t *api.Task) { t.Volumes[0].Source = "other_db" }
func withBackup(t *api.Task)  { t.Volumes[0].Backup = &api.VolumeBackupPolicy{Keep: 1} }

func alsoMounts(source, subpath, destination string) func(*api.Task) {
	return func(t *api.Task) {
		t.Volumes = append(t.Volumes, api.VolumeRequest{Name: "w", Source: source, Subpath: subpath,
			Destination: destination, Access: api.AccessSingleWriter})
	}
}

func (c *cluster) purge(job string) {
	ids := c.live(job)
	c.ok(&StopJob{Name: job})
	for _, id := range ids {
		c.report(id, api.PhaseComplete)
	}
	c.ok(&Reap{Allocations: ids, Jobs: []string{job}})
}

func TestGuardJudgesEdits(t *testing.T) {
	for name, test := range map[string]struct {
		edit func(*api.Task)
		want []api.LossKind
	}{
		"image":        {edit: func(t *api.Task) { t.Image = "newer" }},
		"label":        {edit: func(t *api.Task) { t.Volumes[0].Name = "files" }},
		"task name":    {edit: func(t *api.Task) { t.Name = "postgres" }},
		"count 0":      {edit: func(t *api.Task) { t.Count = 0 }},
		"replicas":     {edit: func(t *api.Task) { t.Count, t.Volumes[0].Replicated = 2, true }},
		"source":       {otherSource, []api.LossKind{api.LossUnmounted}},
		"no volume":    {func(t *api.Task) { t.Volumes = nil }, []api.LossKind{api.LossUnmounted}},
		"destination":  {func(t *api.Task) { t.Volumes[0].Destination = "/w" }, []api.LossKind{api.LossRemounted}},
		"inner volume": {alsoMounts("new_db", "", "/v/a"), []api.LossKind{api.LossCovered}},
		"inner tmpfs": {func(t *api.Task) { t.Config = map[string]any{"tmpfs": []any{"/v/a:size=1m"}} },
			[]api.LossKind{api.LossCovered}},
		"another part":  {alsoMounts("data", "b", "/v/a"), []api.LossKind{api.LossCovered}},
		"the same part": {edit: alsoMounts("data", "a", "/v/a")},
		"volume beside": {edit: alsoMounts("new_db", "", "/v2")},
		"no backup":     {func(t *api.Task) { t.Volumes[0].Backup = nil }, []api.LossKind{api.LossBackups}},
		"count 2":       {func(t *api.Task) { t.Count = 2 }, []api.LossKind{api.LossSplit}},
		"autoscaling":   {func(t *api.Task) { t.Scale = &api.Scale{Min: 1, Max: 2} }, []api.LossKind{api.LossSplit}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, purged := range []bool{false, true} {
				c := boundCluster(t)
				c.ok(dbWith(withBackup))
				if purged {
					c.purge("db")
				}
				c.applyExpectingLoss(dbWith(withBackup, test.edit), test.want...)
				c.ok(dbWith(withBackup, test.edit, func(t *api.Task) { t.Image = "asks only once" }))
			}
		})
	}
}

func TestGuardComparesEachPathOfEachTypeOfJob(t *testing.T) {
	for _, kind := range []api.JobType{api.JobService, api.JobBatch, api.JobSystem, api.JobSysbatch} {
		c := newCluster(t)
		c.volumeNodes("n1")
		version := func(edit func(*api.Task)) Body {
			b := dbWith(edit).(*RegisterJobs)
			b.Jobs[0].Type = kind
			return b
		}
		c.ok(version(alsoMounts("data", "a", "/second")))
		c.run("db", 1, "n1")
		c.applyExpectingLoss(version(alsoMounts("data", "b", "/second")), api.LossSubpath)
		c.applyExpectingLoss(version(alsoMounts("new_db", "", "/v/a")), api.LossCovered, api.LossRemounted)
	}
}

func TestWritersOfSeparateHostDirectoriesNeedConsentOnce(t *testing.T) {
	c := boundCluster(t)
	c.ok(dbWith(func(t *api.Task) { t.Volumes[0].Access = api.AccessMultiWriter }))
	c.applyExpectingLoss(&ScaleJob{Name: "db", Count: 2}, api.LossScattered)
	c.ok(&ScaleJob{Name: "db", Count: 3})
}

func TestConsentMustNameTheVolume(t *testing.T) {
	c := boundCluster(t)
	for _, name := range []string{"db", "*"} {
		consent := api.Consent{Loss: []string{name}}
		r := c.propose(&Command{Body: dbWith(otherSource)}, Clearance{Consent: consent})
		equal(t, name, api.CodeOf(r.Err), api.CodeDataLoss)
	}
}

func TestScalingThroughZeroHidesNothing(t *testing.T) {
	c := boundCluster(t)
	c.applyExpectingLoss(&ScaleJob{Name: "db", Count: 2}, api.LossSplit)
	equal(t, "second placement", c.tryPlacement("db", 1, "n2"), "")
	for _, count := range []int{0, 2, 0} {
		c.ok(&ScaleJob{Name: "db", Count: count})
	}
	c.applyExpectingLoss(&ScaleJob{Name: "db", Count: 1}, api.LossScaledDown)
	c.applyExpectingLoss(&ScaleJob{Name: "db", Count: 2}, api.LossSplit)
}

// A refused command must leave no trace in what the writer keeps beside the tables.
func TestRefusalLeavesNoTrace(t *testing.T) {
	c := boundCluster(t)
	both := dbWith(otherSource).(*RegisterJobs)
	both.Jobs = append(both.Jobs, testJob("agent", api.JobSystem, 1))
	c.refused(api.CodeDataLoss, both)
	c.nodes("n3") // takes the handle that the job had, and evaluates the system jobs
	c.register(testJob("agent", api.JobService, 1))
	equal(t, "placement", c.tryPlacement("agent", 0, "n3"), "")
	equal(t, "version", c.m.Snapshot().Job("db").Version, 1)
}

// Only the leader tries commands, so any trace would set its state apart from that of the other servers.
func TestTrialLeavesNoTrace(t *testing.T) {
	stories := goldenStories()
	stories["other tables"] = otherTablesStory
	for name, story := range stories {
		log, leader := story(t).log, newAt(LatestVersion)
		for i := range log {
			before := hex(leader.state.snapshot())
			for _, raw := range log[i:min(i+3, len(log))] { // The later ones may fail, or come too early.
				tried, _ := Decode(raw)
				_, _ = leader.Judge(tried, Clearance{})
			}
			equal(t, name, hex(leader.state.snapshot()), before)
			replay(t, leader, log[:i+1], i)
		}
		equal(t, name, hex(leader.Snapshot()), hex(replay(t, newAt(LatestVersion), log, 0).Snapshot()))
	}
}

func TestGuardJudgesTheLeader(t *testing.T) {
	c := boundCluster(t)
	r := c.commit(&Command{Who: "leader/autoscale", Body: &ScaleJob{Name: "db", Count: 2}})
	equal(t, "code", api.CodeOf(r.Err), api.CodeDataLoss)
}

func TestAutomaticRevertLosesNothing(t *testing.T) {
	c := newCluster(t)
	c.volumeNodes("n1")
	web := func(t *api.Task) { t.Name, t.Update.AutoRevert = "web", true }
	deploy := func(outcome string, edits ...func(*api.Task)) *model.Deployment {
		submission := dbWith(append(edits, web)...).(*RegisterJobs)
		submission.Jobs[0].Name = "web"
		c.applyAcceptingLoss(submission)
		if len(c.live("web")) == 0 {
			equal(t, "placement", c.tryPlacement("web", 0, "n1"), "")
		}
		return c.judge(outcome, "")
	}
	deploy(model.StepSucceed)
	d := deploy(model.StepFail, withBackup, func(t *api.Task) { t.Image = "broken" })
	equal(t, "status", d.Status, api.DeploymentReverted)
	equal(t, "backups go on", c.m.Snapshot().Job("web").Tasks[0].Volumes[0].Backup != nil, true)

	d = deploy(model.StepFail, withBackup, func(t *api.Task) { t.Volumes[0].Destination = "/w" })
	equal(t, "status", d.Status, api.DeploymentFailed)
	equal(t, "says why", reason.Has(d.Reason, reason.RevertLosesData), true)
}

func TestAnotherTaskDoesNotCoverForTheWriter(t *testing.T) {
	c, renamed := boundCluster(t), dbWith(otherSource).(*RegisterJobs)
	reader := withVolume("exporter", 1, "data", api.AccessMultiReader).Tasks[0]
	renamed.Jobs[0].Tasks = append(renamed.Jobs[0].Tasks, reader)
	c.applyExpectingLoss(renamed, api.LossUnmounted)
}
