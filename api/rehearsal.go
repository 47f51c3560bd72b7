package api

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"cube/api/reason"
)

// DefaultRehearsalTimeout leaves a database time to replay its log.
const DefaultRehearsalTimeout = 10 * time.Minute

// RehearsalRequest asks to try a task on a backup of its volume. Its other volumes get their latest backups.
type RehearsalRequest struct {
	VolumeBackupSelector
	Node string `json:",omitempty"` // name or ID; by default, the scheduler chooses
	// Command takes the place of the task's checks. It runs in the container, again and again until it succeeds.
	Command []string `json:",omitempty"`
	// Timeout is how long the program may run without passing. The default is 10 minutes.
	Timeout time.Duration `json:",omitempty"`
}

// Check validates the request without consulting the cluster state.
func (r *RehearsalRequest) Check() error {
	if r.Timeout < 0 {
		return Errorf(CodeInvalid, "the timeout must be positive, such as 30m")
	}
	if len(r.Command) == 0 {
		return nil
	}
	return (&ExecRequest{Command: r.Command}).Check()
}

// RehearsalOutcome says how a rehearsal has ended.
type RehearsalOutcome string

// Only the first two outcomes say something about the backup. The others are only recorded for scheduled rehearsals.
const (
	RehearsalPassed      RehearsalOutcome = "passed"
	RehearsalFailed      RehearsalOutcome = "failed"
	RehearsalRunning     RehearsalOutcome = "running"
	RehearsalSkipped     RehearsalOutcome = "skipped"
	RehearsalInterrupted RehearsalOutcome = "interrupted"
)

// RehearsalObstacle is why a rehearsal was skipped or interrupted.
type RehearsalObstacle string

// The obstacles.
const (
	ObstacleMemory      RehearsalObstacle = "memory"
	ObstacleDisk        RehearsalObstacle = "disk"
	ObstacleNoNode      RehearsalObstacle = "no-node"     // none may run the task and has restic
	ObstacleUnsupported RehearsalObstacle = "unsupported" // the task runs no container, or also needs a dump
	ObstacleStore       RehearsalObstacle = "store"       // the backups couldn't be listed
	ObstacleNoBase      RehearsalObstacle = "no-base"     // the latest backup has no log, or other data
	ObstacleWork        RehearsalObstacle = "work"        // a deployment, a move or a recovery needed the cluster
	ObstacleCluster     RehearsalObstacle = "cluster"     // the leader changed, or the node failed
)

// RehearsalRecord is what the cluster remembers of a rehearsal.
type RehearsalRecord struct {
	Outcome   RehearsalOutcome
	Time      time.Time         // when it ended, or began if it is running
	Took      time.Duration     `json:",omitempty"` // from the start of the restore to the result
	NodeName  string            `json:",omitempty"`
	Scheduled bool              `json:",omitempty"` // Cube has started it by itself
	Obstacle  RehearsalObstacle `json:",omitempty"`
	Failure   string            `json:",omitempty"` // why it has failed; stored without any output of the program
}

// Rehearsals has the rehearsals of a volume that still matter.
type Rehearsals struct {
	Passed RehearsalRecord `json:",omitzero"` // the latest that has passed
	Failed RehearsalRecord `json:",omitzero"` // the latest that has failed since then
	// Undecided is the latest since those two, if it is running, or was skipped or interrupted.
	Undecided RehearsalRecord `json:",omitzero"`
	// Attempts counts the scheduled rehearsals that have ended since the last pass.
	Attempts int `json:",omitempty"`
}

// With returns the rehearsals after another one. A user's rehearsal may fail because of its command, so it doesn't take
// the place of a scheduled one that has failed.
func (r Rehearsals) With(next RehearsalRecord) Rehearsals {
	switch {
	case next.Outcome == RehearsalPassed:
		return Rehearsals{Passed: next}
	case next.Outcome != RehearsalFailed:
		r.Undecided = next
	case next.Scheduled:
		r.Failed = next
		r.Undecided = RehearsalRecord{}
	case !r.Failed.Scheduled:
		r.Failed = next
	}
	if next.Scheduled && next.Outcome != RehearsalRunning {
		r.Attempts++
	}
	return r
}

// Rehearsal is the result of a rehearsal.
type Rehearsal struct {
	RehearsalRecord
	Instance  string
	Backups   []VolumeBackup // one for each volume that has any
	Restoring time.Duration  // the part of Took that went into copying them
	Notes     []string       `json:",omitempty"` // how it differed from production
	Output    string         `json:",omitempty"` // the end of the command's last output
	OutputCut int64          `json:",omitempty"` // how many bytes before Output are left out
	Log       string         `json:",omitempty"` // the end of the program's output, after a failure
}

// RehearsalOrder says which one-off job a rehearsal needs.
type RehearsalOrder struct {
	Version   uint64 // of the parent
	Task      string
	Slot      uint32   `json:",omitempty"`
	NodeID    string   `json:",omitempty"`
	Restored  []string // the volumes that get a backup
	Scheduled bool     `json:",omitempty"` // see RehearsalRecord
}

// RehearsalVolumes has the mounts of a rehearsal. Its task has none, so nothing that places, binds, mounts or backs up
// volumes can take them for those of production. The node keeps them apart, and deletes them with the container.
type RehearsalVolumes struct {
	Mounts   []VolumeRequest
	Restored []string // the container waits for these; the others start empty, or with their seed
}

// Rehearsal returns nil unless j is the one-off job of a rehearsal. j may be nil.
func (j *Job) Rehearsal() *RehearsalVolumes {
	if j == nil || j.OneOff == nil {
		return nil
	}
	return j.OneOff.Rehearsal
}

// HasSeed reports whether one of the mounts has the seed with this digest. v may be nil.
func (v *RehearsalVolumes) HasSeed(digest string) bool {
	return v != nil && slices.ContainsFunc(v.Mounts, func(r VolumeRequest) bool { return r.SeedDigest() == digest })
}

// scheduledCPU is what a scheduled rehearsal reserves, in thousandths of a core.
const scheduledCPU = 1

// RehearsalJob returns the one-off job that runs t's own program and checks, cut off from everything else. It is a
// console, so it only lives while the leader is attached to it.
func (j *Job) RehearsalJob(t *Task, o *RehearsalOrder) *Job {
	c := t.oneOffTask()
	c.Command, c.Args = t.Command, t.Args
	c.SensitiveValues = t.SensitiveValues
	c.Config = isolatedConfig(t)
	c.Volumes = nil
	c.SharedMounts = nil
	c.Networks = nil
	c.Metadata = false
	c.KillSignal = "SIGKILL" // Its data is of no further use.
	c.Update.MinHealthyTime = t.Update.MinHealthyTime
	c.Checks = slices.Clone(t.Checks)
	if len(c.Checks) == 0 {
		c.Checks = t.DefaultChecks(j.Type)
	}
	for i := range c.Checks {
		c.Checks[i].RestartAfter = 0
	}
	for i := range c.Ports { // The checks and the environment need the port numbers.
		c.Ports[i].To = cmp.Or(t.Ports[i].To, t.Ports[i].Static)
	}
	c.Constraints = append(c.Constraints, Constraint{Attribute: "attr." + AttrRestic, Operator: OpIsSet})
	if o.NodeID != "" {
		c.Constraints = append(c.Constraints, Constraint{Attribute: "node.id", Operator: OpEqual, Value: o.NodeID})
	}
	if o.Scheduled {
		// It takes no room from other work, and the kernel kills it first. The leader watches what is really free.
		limit := cmp.Or(c.Resources.MemoryLimit(), Unlimited)
		c.Resources = Resources{CPU: scheduledCPU, Memory: minConsoleMemory, MemoryMax: limit}
	}
	out := j.oneOffJob(c, reason.RehearsalOf.New(j.Name, j.Version))
	out.Priority = MinPriority // It must not preempt anything.
	out.Together = false
	out.OneOff = &OneOff{Console: true, Version: j.Version, Slot: o.Slot,
		Rehearsal: &RehearsalVolumes{Mounts: onlyMounts(t.ForSlot(o.Slot).Mounts()), Restored: o.Restored}}
	return out
}

// isolatedConfig returns a task's options without those that connect its container to the node or to other containers.
// That includes labels, by which proxies and backup tools find containers.
func isolatedConfig(t *Task) map[string]any {
	if t.Driver != DefaultDriver {
		return t.Config
	}
	config := map[string]any{}
	maps.Copy(config, t.Config)
	maps.DeleteFunc(config, func(option string, value any) bool {
		if option == "labels" || option == "ipc_mode" {
			return true
		}
		hostSettings := HostSettings(map[string]any{option: value})
		return len(hostSettings) > 0
	})
	config["network_mode"] = ModeNone
	return config
}
