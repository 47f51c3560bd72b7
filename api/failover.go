package api

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Failover is a job's standing consent to a recovery of its volumes, which loses the writes that no backup has.
type Failover struct {
	// After is how long a machine may stay away before its volumes are recovered. Zero means DefaultFailoverAfter.
	After time.Duration `json:",omitempty"`
	// MaxLoss is the most writes that a recovery may lose without a person. Zero means DefaultMaxLoss.
	MaxLoss time.Duration `json:",omitempty"`
	// NoStandby keeps the job's PostgreSQL volumes from getting a Standby.
	NoStandby bool `json:",omitempty"`
}

// FailoverLoss is what a failover has given up of a volume.
type FailoverLoss struct {
	Until  time.Time     // the last moment at which a writer can have run
	AtMost time.Duration // how many of the writes before that
}

const (
	DefaultFailoverAfter = 2 * time.Minute // A reboot takes less, and loses nothing.
	DefaultMaxLoss       = time.Hour

	// LeaseTerm is how long the writers of a volume may run after their node has sent a renewal that a majority of the
	// servers has granted. It outlasts the restart of a server.
	LeaseTerm = 20 * time.Second
	// LeaseExpiry is how long the servers wait after their last grant. The node needs a moment to freeze.
	LeaseExpiry = LeaseTerm + 5*time.Second
	// FingerprintInterval is how old a node's news of its volumes and drivers may be.
	FingerprintInterval = 30 * time.Second
	// FailoverServers is the smallest number of servers that keeps a majority without one machine.
	FailoverServers = 3

	minFailoverAfter = 30 * time.Second // more than LeaseExpiry
)

// AttributeLease is set on a node that can freeze the writers of its volumes when their lease ends.
const AttributeLease = "lease"

// Wait returns After or its default.
func (f *Failover) Wait() time.Duration { return cmp.Or(f.After, DefaultFailoverAfter) }

// LossLimit returns MaxLoss or its default.
func (f *Failover) LossLimit() time.Duration { return cmp.Or(f.MaxLoss, DefaultMaxLoss) }

// FailsOver reports whether the job has the key, and it counts. A preview's data isn't worth a freeze. j may be nil.
func (j *Job) FailsOver() bool { return j != nil && j.Failover != nil && !IsPreview(j.Namespace()) }

// Replicates reports whether the job's program copies a volume's data between its instances.
func (j *Job) Replicates(slot uint32, volume string) bool {
	for _, r := range j.ForSlot(slot).WrittenVolumes() {
		if r.Source == volume && r.Replicated {
			return true
		}
	}
	return false
}

// CanFreeze reports whether a node can find and stop the task's processes without asking its driver.
func (t *Task) CanFreeze() bool {
	return slices.Contains([]string{DefaultDriver, "fake"}, t.Driver) && t.Config["runtime"] == nil
}

func (j *Job) validateFailover() error {
	f := j.Failover
	switch {
	case f == nil:
		return nil
	case j.Type.EveryNode():
		return errorAt("failover", "failover is not allowed in a %s job, whose volumes stay on their nodes", j.Type)
	case !inRange(f.Wait(), minFailoverAfter, maxTimeout):
		return inBlock("failover", outOfRange("after", minFailoverAfter, maxTimeout, f.After))
	case !inRange(f.LossLimit(), time.Minute, year):
		return inBlock("failover", outOfRange("max_loss", time.Minute, year, f.MaxLoss))
	}
	for t, r := range j.WrittenVolumes() {
		if !t.CanFreeze() && !r.Replicated {
			return inBlock(fmt.Sprintf("task %q", t.Name), errorAt("driver", "failover can only freeze Docker's own containers, so a task that writes to a volume needs the docker driver, without a runtime"))
		}
	}
	return nil
}
