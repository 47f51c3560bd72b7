package fsm

import (
	"testing"

	"cube/api"
)

func (c *cluster) safeVolume() *api.Volume { return new(c.m.Snapshot().OwnVolume("safe")) }

func (c *cluster) standbyStep(step StandbyStep, stage api.StandbyStage) *ChangeStandby {
	return &ChangeStandby{Volume: "safe", Seen: c.safeVolume().Standby.Changed, Step: step, Stage: stage, Node: "n9",
		Version: 1, Primary: api.Primary{Directory: "."}}
}

// giveVaultAStandby takes a standby on n9 through the given stages.
func (c *cluster) giveVaultAStandby(stages ...api.StandbyStage) {
	n := testNode("n9")
	c.ok(&RegisterNode{Node: n, Ready: true})
	c.ok(c.standbyStep(StandbyBegin, ""))
	n = testNode("n9")
	n.Standbys = []string{c.safeVolume().Standby.ID}
	c.ok(&RegisterNode{Node: n, Ready: true})
	for _, stage := range stages {
		c.ok(c.standbyStep(StandbyAdvance, stage))
	}
	c.ok(c.standbyStep(StandbyLaunch, ""))
}

var untilSynchronous = []api.StandbyStage{api.StandbyFollowing, api.StandbyJoining, api.StandbySynchronous}

func TestOnlyASynchronousStandbyIsPromoted(t *testing.T) {
	for stages := range untilSynchronous {
		c := newCluster(t)
		c.placeVault()
		c.giveVaultAStandby(untilSynchronous[:stages]...)
		for _, p := range []api.Promotion{api.PromotionSwitchover, api.PromotionFailover, api.PromotionAccepted} {
			c.refusedSaying(api.CodeConflict, "no standby with all", &PromoteStandby{Volume: "safe", Promotion: p})
		}
	}
}

func TestOutdatedStepLeavesTheFactAlone(t *testing.T) {
	c := newCluster(t)
	c.placeVault()
	c.giveVaultAStandby(api.StandbyFollowing)
	c.refused(api.CodeConflict, c.standbyStep(StandbyAdvance, api.StandbySynchronous)) // The primary doesn't wait yet.
	c.ok(c.standbyStep(StandbyAdvance, api.StandbyJoining))
	proved := c.standbyStep(StandbyAdvance, api.StandbySynchronous)
	c.ok(c.standbyStep(StandbyAdvance, api.StandbyFollowing))
	c.ok(c.standbyStep(StandbyAdvance, api.StandbyJoining))
	c.refused(api.CodeConflict, proved)
}

func TestPromotionKeepsThePrimaryWaiting(t *testing.T) {
	c := newCluster(t)
	c.placeVault()
	c.giveVaultAStandby(untilSynchronous...)
	c.ok(&PromoteStandby{Volume: "safe", Promotion: api.PromotionFailover})
	c.refused(api.CodeConflict, c.standbyStep(StandbyAdvance, api.StandbyFollowing))
	c.refused(api.CodeConflict, c.standbyStep(StandbyDiscard, ""))
}

func TestRestoredClusterDoubtsTheFact(t *testing.T) {
	c := newCluster(t)
	c.placeVault()
	c.giveVaultAStandby(untilSynchronous...)
	c.ok(&RaiseEpoch{})
	equal(t, "the stage", c.safeVolume().Standby.Stage, api.StandbyUnconfirmed)
}

func TestStandbyJobIsNoReleaseStep(t *testing.T) {
	c := newCluster(t)
	c.placeVault()
	c.giveVaultAStandby()
	before := c.m.Snapshot().Job("vault")
	p := c.plan(c.safeVolume().Standby.Job, api.EvalComplete)
	c.put(p, 0, "n9").Task = "vault"
	c.ok(&CommitPlan{Plan: p})
	c.report(c.m.Snapshot().StandbyRun(c.safeVolume()).Allocation, api.PhaseComplete)
	equal(t, "the job is unchanged", c.m.Snapshot().Job("vault") == before, true)
	equal(t, "its release steps", len(c.m.Snapshot().OneOffs("vault")), 0)
}

func TestChangedPrimaryMustProveThatItWaits(t *testing.T) {
	for setting, want := range map[string]api.StandbyStage{"": api.StandbySynchronous, "18": api.StandbyJoining} {
		c := newCluster(t)
		c.placeVault()
		c.giveVaultAStandby(untilSynchronous...)
		for row := range c.m.Snapshot().JobRows("vault") {
			c.report(row.ID, api.PhaseFailed)
		}
		j := vaultJob()
		if setting != "" {
			j.Tasks[0].Env = map[string]string{"PG_MAJOR": setting}
		}
		c.register(j)
		c.run("vault", 1, "n8")
		equal(t, "the stage with the setting "+setting, c.safeVolume().Standby.Stage, want)
	}
}
