package api

import (
	"cmp"
	"slices"
	"time"

	"cube/api/reason"
)

// OneOff marks a job that runs one container of its parent's task once: a release step, a standby, or a console for
// 'cube task exec -fresh'. It is a batch job with a single task, which has the name of the parent's task. It gets at
// most one allocation, and is never restarted or rescheduled.
type OneOff struct {
	Console bool   `json:",omitempty"` // the container only starts once a user has attached to it
	Release bool   `json:",omitempty"` // the console runs the task's release step again
	Version uint64 // the parent's version that the task was copied from
	Slot    uint32 `json:",omitempty"` // the parent's slot whose volumes it mounts
	// Exclusive is set if it writes to a single-writer volume in place of the slot's instance. That instance is
	// stopped, and the slot stays empty until the container is gone.
	Exclusive bool `json:",omitempty"`
	// ReadOnly names the volumes that it can only read because the slot's instance is their single writer.
	ReadOnly []string `json:",omitempty"`
	// NoBindings is set if it must not use or change volume bindings, because its own slot, 0, is not the slot that
	// the data belongs to. A constraint keeps it on the right node instead.
	NoBindings bool `json:",omitempty"`
	// Claimed is what the parent's tasks have on its networks.
	Claimed NetworkNames `json:",omitzero"`
	// Rehearsal is set for a console that runs the task's own program on a backup.
	Rehearsal *RehearsalVolumes `json:",omitempty"`
	// Standby is set if it runs a standby of the parent's database.
	Standby *StandbyRun `json:",omitempty"`
}

// IsConsole reports whether j is the one-off job of a console. j may be nil.
func (j *Job) IsConsole() bool { return j != nil && j.OneOff != nil && j.OneOff.Console }

// CheckNotOneOff returns an error if j is a one-off job. Those can be stopped, but not changed or run again.
func (j *Job) CheckNotOneOff() error {
	if j.OneOff == nil {
		return nil
	}
	return Errorf(CodeConflict, "job %.80q only runs once, for job %.80q. Use that job instead", j.Name, j.Parent)
}

// ConsoleRequest asks for a fresh container of a task. The command is not part of it, because it may contain passwords.
// It is sent in an ExecRequest instead.
type ConsoleRequest struct {
	Task     string `json:",omitempty"` // optional if the job has only one task
	Instance int    `json:",omitempty"` // the instance whose volumes to mount
	Memory   int64  `json:",omitempty"` // memory limit in MiB; the default is the task's
	// Write stops the instance while the container runs, if only then it can write to the volumes.
	Write bool `json:",omitempty"`
	// Release gives the container the program, the variables and the volumes of the task's release step, so that the
	// step can run again. See ExecRequest.AsArgs.
	Release bool `json:",omitempty"`
}

// CheckConsole validates r and returns the task that it selects.
func (j *Job) CheckConsole(r *ConsoleRequest) (*Task, error) {
	t := j.Task(r.Task)
	if r.Task == "" && len(j.Tasks) == 1 {
		t = j.Tasks[0]
	}
	switch {
	case j.Parent != "":
		return nil, Errorf(CodeInvalid, "job %.80q was launched by job %.80q. Use that job instead", j.Name, j.Parent)
	case t == nil && r.Task == "":
		return nil, Errorf(CodeAmbiguous, "job %.80q has %d tasks: specify a task, such as %s/%s", j.Name,
			len(j.Tasks), j.Name, j.Tasks[0].Name)
	case t == nil:
		return nil, Errorf(CodeNotFound, "job %.80q has no task %.80q", j.Name, r.Task)
	case TraitsOf(t.Driver).Program:
		return nil, Errorf(CodeNotSupported, "the %s driver does not run containers, so it cannot start a fresh one",
			t.Driver)
	case r.Instance < 0 || r.Instance >= MaxTaskInstances:
		return nil, Errorf(CodeInvalid, "%w", outOfRange("instance", 0, MaxTaskInstances-1, r.Instance))
	case r.Memory != 0 && !inRange(r.Memory, minConsoleMemory, maxResource):
		return nil, Errorf(CodeInvalid, "memory must be between %s and %s", FormatMiB(minConsoleMemory),
			FormatMiB(maxResource))
	case r.Release:
		return t, j.checkReleaseAgain(t)
	}
	return t, nil
}

func (j *Job) checkReleaseAgain(t *Task) error {
	switch {
	case t.Release == nil:
		return Errorf(CodeInvalid, "task %q has no release step", t.Name)
	case j.AwaitsRelease(t.Name):
		return Errorf(CodeConflict, "the release step of version %d has not succeeded yet. Wait for it, run the job again, or revert it first: see 'cube status %s'", j.Version, j.Name)
	}
	return nil
}

// minConsoleMemory is the lowest limit that Docker accepts, in MiB.
const minConsoleMemory = 6

// ReleaseJob returns the one-off job for t's release step. The caller has to name it and to decide about its volumes.
func (j *Job) ReleaseJob(t *Task) *Job {
	return j.oneOffJob(t.releaseTask(), reason.ReleaseOf.New(j.Name, j.Version))
}

// ConsoleJob is like ReleaseJob, but for a console.
func (j *Job) ConsoleJob(t *Task, r *ConsoleRequest) *Job {
	c := t.ForSlot(uint32(r.Instance)).oneOffTask()
	if r.Release {
		c = t.ForSlot(uint32(r.Instance)).releaseTask()
	}
	// The container is only stopped when its user is gone. Shells ignore SIGTERM, but not a hangup.
	c.KillSignal = "SIGHUP"
	c.KillTimeout = ConsoleKillTimeout
	for i, p := range t.Ports {
		if j.IsLocalOnly(p) {
			c.Ports[i].Address = p.Address
		}
	}
	if j.IsCompose() && !r.Release { // See ExecRequest.AsArgs.
		c.Command, c.Args = t.Command, t.Args
		c.SensitiveValues = c.SensitiveValues.withPrefixed(t.SensitiveValues, "command")
		c.SensitiveValues = c.SensitiveValues.withPrefixed(t.SensitiveValues, "args[")
	}
	if r.Memory > 0 {
		c.Resources = oneOffResources(r.Memory)
	}
	out := j.oneOffJob(c, reason.ConsoleOf.New(j.Name, j.Version))
	out.OneOff.Console = true
	out.OneOff.Release = r.Release
	out.OneOff.Slot = uint32(r.Instance)
	return out
}

// ConsoleKillTimeout is short, because the task's own instance may be waiting for its volume.
const ConsoleKillTimeout = 5 * time.Second

func (j *Job) oneOffJob(t *Task, origin Reason) *Job {
	return &Job{Type: JobBatch, Datacenters: j.Datacenters, Priority: j.Priority, Meta: j.Meta, Scheduler: j.Scheduler,
		Tasks: []*Task{t}, Parent: j.Name, Origin: origin, NoHost: j.NoHost,
		Together: j.Together, AutoVolumes: j.AutoVolumes,
		OneOff: &OneOff{Version: j.Version, Claimed: j.NetworkNames()}}
}

// oneOffTask returns a task with t's container settings, but without its program and without anything that would bring
// it traffic or start it again.
func (t *Task) oneOffTask() *Task {
	c := DefaultTask(t.Name)
	c.Driver = t.Driver
	c.Image = t.Image
	c.Artifacts = t.Artifacts
	c.SecretFiles = t.SecretFiles
	c.Config = t.Config
	c.SensitiveValues = t.SensitiveValues.configValues()
	c.User = t.User
	c.WorkDir = t.WorkDir
	c.Meta = t.Meta
	c.Metadata = t.Metadata
	c.Env = t.Env
	c.Sensitive = t.Sensitive
	c.Secrets = t.Secrets
	c.Templates = t.Templates
	c.KillSignal = t.KillSignal
	c.KillTimeout = t.KillTimeout
	c.Volumes = onlyMounts(t.Volumes)
	for i, v := range t.Volumes { // A release step runs before any instance has created the volume.
		c.Volumes[i].Bound = v.Bound
	}
	c.SharedMounts = slices.Clone(t.SharedMounts)
	c.Constraints = slices.Clone(t.Constraints)
	c.Affinities = t.Affinities
	c.Resources = oneOffResources(max(t.Resources.MemoryLimit(), DefaultMemoryMax))
	// If the task's limit is missing or far above its reservation, keep its resources. A reservation that is derived
	// from such a limit may not fit beside the task.
	if t.Resources.UnderQuota() != t.Resources {
		c.Resources = t.Resources
	}
	c.Restart.Attempts = 0
	c.Restart.Mode = RestartFail
	c.Drain = new(time.Duration)
	c.StableAddress = t.StableAddress
	// The environment may refer to the ports. Their static numbers are taken by the task's instances.
	for _, p := range t.Ports {
		if NetworkModeOf(t.Config) == ModeHost { // On the host network, a port only has its number on the node.
			p.To, p.Static = 0, 0
		}
		c.Ports = append(c.Ports, Port{Label: p.Label, To: cmp.Or(p.To, p.Static), Protocol: p.Protocol,
			Allow: p.Allow})
	}
	for _, n := range t.Networks {
		c.Networks = append(c.Networks, n.Settings())
	}
	c.EphemeralDisks = t.EphemeralDisks
	return c
}

// oneOffResources reserves as little as the memory limit allows, so that the container fits beside the task.
func oneOffResources(limit int64) Resources {
	return Resources{CPU: DefaultCPU, Memory: min(limit, DefaultMemory), MemoryMax: limit}.UnderQuota()
}

// OneOffStatus is the progress of a one-off job.
type OneOffStatus string

const (
	OneOffPending  OneOffStatus = "pending" // the container has not started yet
	OneOffRunning  OneOffStatus = "running"
	OneOffComplete OneOffStatus = "complete"
	OneOffFailed   OneOffStatus = "failed" // includes jobs that were stopped, lost or never placed
)
