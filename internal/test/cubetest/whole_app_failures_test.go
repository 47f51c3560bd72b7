package cubetest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
)

// This file has what a deployer does about deployments that fail, and machines that die.

func TestDeadMachineRevivesNoBrokenRelease(t *testing.T) {
	withDeployer(t, 1, func(o *deployer) {
		o.mustWork("node eligibility -disable n1")
		app := wholeApp{form: composeSpread, code: 1, webs: 1, oneShot: true, staysFailed: true}
		o.deploy(app)
		app.code, app.crashes = 2, true
		o.deploy(app)
		app.newCode(true)
		o.deploy(app)
		home := o.containers.instancesOf("web")[0].machine
		o.loseForAMinute(o.Clients[slices.IndexFunc(o.Clients, func(m *Agent) bool { return m.Name == home })], 0)
		if err := o.containers.visit(o.t.Context()); err != nil {
			o.fail("a request fails: %v", err)
		}
	})
}

func TestDroppingALocalPortKeepsTheRoute(t *testing.T) {
	withDeployer(t, 1, func(o *deployer) {
		app := wholeApp{form: composeSpread, code: 1, webs: 1, oneShot: true, staysFailed: true, localPort: true,
			uploads: "multi-writer"}
		o.deploy(app)
		app.newCode(true)
		app.localPort = false
		o.deploy(app)
	})
}

// checkNoRevival judges a container that starts. The caller must have locked o.seen.
func (o *deployer) checkNoRevival(s started) {
	isNew := !o.known[s.Key.Allocation]
	o.known[s.Key.Allocation] = true
	isBroken := strings.Contains(s.Image, "crashes") || strings.Contains(s.Image, "bad-migration")
	hasData := slices.ContainsFunc(s.Volumes, func(v driver.Volume) bool { return v.Source != "" })
	if s.Job == "shop" && isNew && isBroken && o.failedVersions[s.Version] && !hasData && o.hasServed(s.Task) {
		o.fail("%s starts version %d, which has failed", s.Task, s.Version)
	}
}

// hasServed reports whether the latest version that has succeeded had the task, and no data in it.
func (o *deployer) hasServed(task string) bool {
	stable := o.Leader().current.Load().Server().Replica.Snapshot().StableVersion("shop")
	return stable != nil && stable.Task(task) != nil && stable.Task(task).Count > 0 && !stable.Task(task).KeepsData()
}

// awaitDeployments returns the job once it has no active deployment.
func (o *deployer) awaitDeployments() (status *api.JobStatus) {
	ended := func() bool {
		status, _, _ = o.Up().Job(o.t.Context(), "shop", api.Query{})
		return status == nil || status.Deployment == nil || !status.Deployment.Status.Active()
	}
	if !holdsWithin(15*time.Minute, ended) {
		o.fail("the deployment doesn't end:\n%s", o.cube("status shop").out)
	}
	if status != nil && status.Deployment != nil && status.Deployment.Status == api.DeploymentFailed {
		o.pause(5) // What was placed just before may still start.
		o.seen.Lock()
		defer o.seen.Unlock()
		o.failedVersions[status.Job.Version] = true
	}
	return status
}

// liveWithFailure goes on after a run that had to fail. counts and served are from before the run.
func (o *deployer) liveWithFailure(status *api.JobStatus, counts map[string]int, served bool) {
	d := status.Deployment
	switch {
	case d.Automatic && o.app.staysFailed:
		o.fail("the job has gone back, although its file says otherwise")
	case d.Automatic:
		if d.Status != api.DeploymentSuccessful {
			o.fail("the revert has failed:\n%s", o.cube("status shop").out)
		}
		if err := o.containers.visit(o.t.Context()); served && err != nil {
			o.fail("after the revert, a request fails: %v", err)
		}
	case o.app.hasRelease() && o.app.migrationFails && served:
		o.liveWithFailedRelease(counts)
	}
	if o.losesMachines && o.r.IntN(2) == 0 {
		o.loseForAMinute(pick(o.r, o.Clients[1:]...), 0)
	}
}

// loseForAMinute cuts a machine's power after a delay. The first machine has the visitors' edge, so it must stay.
func (o *deployer) loseForAMinute(m *Agent, delay int) {
	setOff := func(off bool) {
		o.seen.Lock()
		defer o.seen.Unlock()
		o.machineIsOff, o.kept = off, nil
	}
	o.pause(delay)
	setOff(true)
	o.tell("FAULT: %s is powered off", m.Name)
	m.powerOff()
	o.pause(60)
	o.tell("%s is repaired", m.Name)
	m.powerOn()
	o.pause(60)
	setOff(false)
}

// deployWhileAMachineDies only checks how the run ends, since requests may fail meanwhile.
func (o *deployer) deployWhileAMachineDies(path string) {
	run := o.consenting("run -detach " + path)
	o.loseForAMinute(pick(o.r, o.Clients[1:]...), o.r.IntN(20))
	status := o.awaitDeployments()
	o.checkEffects(run, false)
	o.complete = false
	// A migration that has lost its machine halfway is not repeated unasked.
	why := status.Deployment.Reason
	lostMigration := strings.Contains(why, "release step") || strings.Contains(why, "migrate")
	if run.code != 0 || (!o.app.fails() && !status.Job.Stable && !lostMigration) {
		o.fail("the run doesn't succeed: %s%s", run.err, o.cube("status shop").out)
	}
	if err := o.containers.visit(o.t.Context()); err != nil && status.Job.Stable {
		o.fail("the run has succeeded, but a request fails: %v", err)
	}
}
