package api

import (
	"fmt"
	"slices"
	"time"

	"cube/api/brief"
	"cube/api/reason"
)

// DrainStage indicates how far a node drain has progressed.
type DrainStage string

const (
	DrainMoving   DrainStage = "moving"   // services move to other nodes; batch instances run to completion
	DrainSystem   DrainStage = "system"   // only system job instances remain, and they are being stopped
	DrainForced   DrainStage = "forced"   // the deadline has passed, and all remaining instances are being stopped
	DrainComplete DrainStage = "complete" // all affected instances have left the node
)

// Drain describes a node's current or most recent drain. A drained node remains ineligible until a user marks it
// eligible again or, if Reboot is set, until its machine has rebooted.
type Drain struct {
	Stage        DrainStage
	By           string    `json:",omitempty"` // user who started the drain; "" if unknown
	Message      string    `json:",omitempty"` // reason given by the user
	StartedAt    time.Time // all timestamps use the leader's clock
	Deadline     time.Time // when any remaining instances will be stopped
	EndedAt      time.Time // zero while the drain is in progress
	IgnoreSystem bool      `json:",omitempty"` // leave instances of system jobs on the node
	Reboot       bool      `json:",omitempty"` // see DrainRequest
	Instances    int       // number of instances that needed to be migrated when the drain started
}

// Active reports whether the drain is in progress. It returns false for a nil drain.
func (d *Drain) Active() bool { return d != nil && d.Stage != DrainComplete }

// Reason returns the stop reason for instances that the drain evicts.
func (d *Drain) Reason(node string) Reason {
	if d.Stage == DrainForced {
		return reason.DrainForced.New(node, d.By, d.Message)
	}
	return reason.NodeDrained.New(node, d.By, d.Message)
}

// Limits on a drain's deadline.
const (
	// An hour is long enough for slow services to migrate and for an operator to notice stuck instances.
	DefaultDrainDeadline = time.Hour
	MaxDrainDeadline     = 365 * 24 * time.Hour
)

// DrainRequest starts a drain. If the node is already draining, the request replaces the drain settings and resets the
// deadline.
type DrainRequest struct {
	// Deadline is relative to the current time. It defaults to DefaultDrainDeadline.
	Deadline     time.Duration `json:",omitempty"`
	Force        bool          `json:",omitempty"` // stop all instances immediately
	IgnoreSystem bool          `json:",omitempty"` // leave instances of system jobs on the node
	// Reboot prepares the node for a short absence. System jobs and services that are bound to its volumes stay in
	// place. The drain ends, and the node becomes eligible, when its machine has rebooted.
	Reboot bool `json:",omitempty"`
	// Message is the reason for the drain and is recorded on each evicted instance. It is limited to MaxReason bytes.
	Message string `json:",omitempty"`
}

// Check returns an error if the request is invalid.
func (r *DrainRequest) Check() error {
	switch {
	case r.Deadline < 0:
		return Errorf(CodeInvalid,
			"deadline must be positive, such as 1h, got %s. To drain the node immediately, use -force",
			brief.Duration(r.Deadline))
	case r.Deadline > MaxDrainDeadline:
		return Errorf(CodeInvalid, "deadline must be at most 1 year, got %s", brief.Duration(r.Deadline))
	case r.Deadline > 0 && r.Force:
		return Errorf(CodeInvalid, "deadline is not allowed with -force, which stops all instances immediately")
	}
	return checkReason("message", r.Message)
}

// CancelDrainRequest cancels a drain. Instances that have already moved stay where they are.
type CancelDrainRequest struct {
	KeepIneligible bool `json:",omitempty"` // do not make the node eligible again
}

// DrainStatus describes the progress of a node drain.
type DrainStatus struct {
	Node     string // node ID
	NodeName string
	Drain    *Drain             // nil if the node was never drained or the drain was canceled
	Left     []DrainingInstance // instances yet to be drained, sorted by name; never nil
	Volumes  []*VolumeMove      `json:",omitempty"` // volumes that are being copied from the node
	Records  []EdgeRecord       `json:",omitempty"` // DNS records that may still send visitors to the node
	// Stopped names the instances that have not moved but stopped, because their data is on the node.
	Stopped []string `json:",omitempty"`
	// Staying names the instances that keep running until the reboot, for the same reason.
	Staying []string `json:",omitempty"`
}

// DrainingInstance describes an instance that has not yet been drained from its node.
type DrainingInstance struct {
	Allocation string // allocation ID
	Name       string // e.g. web[3]
	Desired    Desired
	Phase      Phase
	Successor  string       `json:",omitempty"` // ID of the replacement allocation
	Node       string       `json:",omitempty"` // name of the replacement's node
	Health     HealthStatus // health of the replacement
	Waits      string       // description of what the instance is waiting for
	Stuck      bool         `json:",omitempty"` // the instance cannot migrate before the deadline without intervention
}

// Moved returns the number of instances that have moved so far.
func (s *DrainStatus) Moved() int {
	if s.Drain == nil {
		return 0
	}
	return max(0, s.Drain.Instances-len(s.Left)-len(s.Stopped))
}

// Lines returns a progress summary, such as "12 of 20 instances moved", followed by lines describing what the remaining
// instances are waiting for. Duplicate lines are omitted.
func (s *DrainStatus) Lines() []string {
	if s.Drain == nil {
		return []string{"node " + s.NodeName + " is not being drained"}
	}
	lines := []string{fmt.Sprintf("%d of %d instances moved", s.Moved(), max(s.Drain.Instances, len(s.Left)))}
	for _, left := range s.Left {
		if !slices.Contains(lines, left.Waits) {
			lines = append(lines, left.Waits)
		}
	}
	for _, name := range s.Stopped {
		lines = append(lines, name+" is stopped, because its data is on this node")
	}
	for _, m := range s.Volumes {
		lines = append(lines, "volume "+m.Volume.Name+" is moving to "+m.ToName)
	}
	for _, r := range s.Records {
		lines = append(lines, r.Waits())
	}
	return lines
}

// Evicts reports whether jobs of type t must be evicted from the node now. Services are evicted first. Batch instances
// have until the deadline to finish. System jobs are evicted last, or not at all if IgnoreSystem is set.
func (n *Node) Evicts(t JobType) bool {
	d := n.Drain
	switch {
	case !d.Active() || !d.Drains(t):
		return false
	case d.Stage == DrainForced || t == JobService:
		return true
	}
	return t == JobSystem && d.Stage == DrainSystem
}

// Drains reports whether the drain applies to jobs of type t.
func (d *Drain) Drains(t JobType) bool {
	return !d.IgnoreSystem || !t.EveryNode()
}

// AwaitsReboot reports whether the node's drain ends when its machine next boots.
func (n *Node) AwaitsReboot() bool { return n.Drain != nil && n.Drain.Reboot }

// KeepsForReboot reports whether the drain leaves the task's instances on the node, because they can't run anywhere
// else and the node will be back soon. j is the version that the instances run.
func (n *Node) KeepsForReboot(j *Job, task string) bool {
	if !n.AwaitsReboot() || j == nil {
		return false
	}
	if j.Type != JobService || j.Task(task) == nil {
		return false
	}
	return slices.ContainsFunc(j.Tasks, func(t *Task) bool {
		onSameNode := t.Name == task || j.Together
		return onSameNode && len(j.BoundVolumes(t))+len(j.BoundHostPaths(t, n)) > 0
	})
}

// RebootTime is how long a machine may be away for planned work before that raises an alarm.
const RebootTime = 15 * time.Minute
