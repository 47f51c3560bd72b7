package api

import (
	"slices"
	"time"
)

// Task is a unit of work within a job. Stored tasks are canonicalized, so all defaults are filled in. Keys omitted from
// a task file or JSON take their values from DefaultTask.
type Task struct {
	// A new field needs a row in TestTaskFieldsAreClassified, in agent/server/workloads/previews.

	Name        string            // required
	Count       int               // number of instances; defaults to 1
	Driver      string            // defaults to DefaultDriver
	Image       string            `json:",omitempty"`
	Command     string            `json:",omitempty"`
	Args        []string          `json:",omitempty"`
	Env         map[string]string `json:",omitempty"`
	User        string            `json:",omitempty"`
	WorkDir     string            `json:",omitempty"`
	Ports       []Port            `json:",omitempty"` // sorted by label
	Resources   Resources
	Devices     []DeviceRequest `json:",omitempty"` // sorted by type
	Volumes     []VolumeRequest `json:",omitempty"` // sorted by name
	Restart     Restart
	Reschedule  Reschedule        `json:",omitzero"`  // if zero, the job type's default applies (see Rescheduling)
	Checks      []Check           `json:",omitempty"` // sorted by name
	Update      Update            `json:",omitzero"`  // omitted if it is the default
	Constraints []Constraint      `json:",omitempty"`
	Affinities  []Affinity        `json:",omitempty"`
	DependsOn   []Dependency      `json:",omitempty"` // sorted by task
	Spreads     []Spread          `json:",omitempty"`
	KillTimeout time.Duration     // time between KillSignal and SIGKILL
	KillSignal  string            `json:",omitempty"` // e.g. SIGTERM; if empty, the driver decides
	Meta        map[string]string `json:",omitempty"`
	Config      map[string]any    `json:",omitempty"` // driver-specific options (see DriverOptions)

	// SharedMounts has the volume blocks whose source is a SharedDirectory, sorted by name. The servers move them here
	// from Volumes at submission.
	SharedMounts []VolumeRequest `json:",omitempty"`

	// ImageVolumes has the VOLUMEs of the image, sorted. The servers set it at submission, if they can read the image.
	ImageVolumes []string `json:",omitempty"`
	// ImagePorts has the ports that the image EXPOSEs, such as "5432/tcp". The servers set it like ImageVolumes, but
	// only in a Compose project.
	ImagePorts []string `json:",omitempty"`

	// Pull says whether a submission follows a tag that has moved: PullAlways, PullMissing, PullNever, or "" to
	// follow it unless the task has data.
	Pull string `json:",omitempty"`

	// Database says whether the task is a database, which Cube protects from downgrades, changed passwords and public
	// ports. If it is not set, Cube guesses.
	Database *bool `json:",omitempty"`

	// Parallel is the number of a batch task's instances that may go at once, or 0 for no limit.
	Parallel int `json:",omitempty"`

	API *TaskAPI `json:",omitempty"` // optional token for the HTTP API

	// ShutdownDelay is the time between taking an instance out of rotation and sending it KillSignal.
	ShutdownDelay time.Duration `json:",omitempty"`
	// MaxRunDuration limits how long a batch instance may run. Zero means no limit. An instance that times out is
	// stopped and marked as failed. The instance is restarted only if the restart policy limits the number of attempts
	// and that limit has not been reached.
	MaxRunDuration time.Duration `json:",omitempty"`

	Routes  []Route  `json:",omitempty"` // sorted by pattern
	Exposes []Expose `json:",omitempty"` // sorted by port number, then by label
	// Drain limits how long a stopping instance waits for its connections to close. If it is nil, DefaultDrain applies.
	Drain *time.Duration `json:",omitempty"`

	// StableAddress guarantees every slot an address. Without it, only the first slots get one.
	StableAddress bool `json:",omitempty"`
	Metadata      bool `json:",omitempty"` // the containers may use the cloud's metadata service

	Networks []JobNetwork `json:",omitempty"` // sorted by name; only in a job that runs together
	Aliases  []string     `json:",omitempty"` // further names within the job, sorted; only in other jobs

	Scale *Scale `json:",omitempty"` // optional autoscaling policy, which then controls Count

	Migrate    Migrate    `json:",omitzero"` // omitted if it is the default
	Disconnect Disconnect `json:",omitzero"` // omitted if it is the default

	EphemeralDisks  []EphemeralDisk  `json:",omitempty"` // scratch space; CUBE_ALLOC_DIR names the first
	DispatchPayload *DispatchPayload `json:",omitempty"` // optional file for the dispatch payload

	Artifacts []Artifact `json:",omitempty"` // sorted by name
	// SecretFiles is sorted by name. The servers set it from Submission.Built.
	SecretFiles []SecretFile `json:",omitempty"`

	// Parts lists each instance's sidecars and hooks, ordered as in PartKinds.
	Parts []TaskPart `json:",omitempty"`

	Release *Release `json:",omitempty"` // optional step that runs once before a new image is deployed

	// Sensitive lists the env keys whose values come from sensitive variables. In a stored job, these values are
	// encrypted. The Job.Redacted method hides them.
	Sensitive []string       `json:",omitempty"`
	Secrets   SecretVersions `json:",omitempty"` // the secrets that Env refers to
	Templates []Template     `json:",omitempty"` // sorted by destination
	// SensitiveValues has those outside env and templates. They are encrypted and redacted in the same way.
	SensitiveValues SensitiveValues `json:",omitempty"`
}

// UnmarshalJSON applies defaults for missing keys and rejects unknown keys.
func (t *Task) UnmarshalJSON(b []byte) error {
	type plain Task // avoids infinite recursion
	p := plain(*DefaultTask(""))
	p.Resources.Memory = memoryUnset
	p.Update.MaxParallel = parallelUnset
	if err := DecodeJSON(b, &p); err != nil {
		return err
	}
	p.Resources.defaultMemory()
	p.Update.defaultParallel()
	*t = Task(p)
	return nil
}

func (t *Task) Port(label string) (Port, bool) {
	for _, p := range t.Ports {
		if p.Label == label {
			return p, true
		}
	}
	return Port{}, false
}

// DrainTimeout returns how long a stopping instance may wait for its connections. It is 0 if the task has no ports.
func (t *Task) DrainTimeout() time.Duration {
	switch {
	case len(t.Ports) == 0:
		return 0
	case t.Drain != nil:
		return *t.Drain
	}
	return DefaultDrain
}

// Possible values for Restart.Mode, which controls what happens when all attempts in an interval are used up.
const (
	RestartDelay = "delay" // wait for the next interval, then keep restarting
	RestartFail  = "fail"  // the instance fails
)

// Restart defines how an instance is restarted on its node after it exits. The delay doubles with each restart, up to
// MaxDelay. It is reset after an instance has run for Interval.
type Restart struct {
	Attempts int           // restarts allowed within Interval; -1 means unlimited
	Interval time.Duration // window in which attempts are counted
	Delay    time.Duration // delay before the first restart
	MaxDelay time.Duration // maximum delay
	Mode     string
	// Condition is RestartOnFailure, RestartNever, or empty if a service restarts after every exit.
	Condition string `json:",omitempty"`
}

// RenamedIn returns the task's counterpart in another version of the job if the task was renamed, and nil otherwise. A
// task counts as renamed if each name exists in only one of the versions, and both tasks have the same routes and
// exposed ports. Either job may be nil.
//
// Instances keep serving the routes under their old name until the renamed task is healthy.
func (j *Job) RenamedIn(other *Job, task string) *Task {
	if j == nil || other == nil || other.Task(task) != nil {
		return nil
	}
	t := j.Task(task)
	if t == nil || len(t.Routes)+len(t.Exposes) == 0 {
		return nil
	}
	for _, o := range other.Tasks {
		if !slices.EqualFunc(t.Routes, o.Routes, func(a, b Route) bool { return a.Pattern() == b.Pattern() }) {
			continue
		}
		sameExposes := slices.EqualFunc(t.Exposes, o.Exposes, func(a, b Expose) bool { return a.Name(t) == b.Name(o) })
		if sameExposes && j.Task(o.Name) == nil {
			return o
		}
	}
	return nil
}

// TimeToStop returns the maximum time it should take a healthy node to stop an instance of t.
func (t *Task) TimeToStop() time.Duration {
	total := max(t.ShutdownDelay, t.DrainTimeout()) + t.KillTimeout
	for i := range t.Parts {
		p := &t.Parts[i]
		switch p.Kind {
		case KindSidecar:
			total += t.KillTimeout
		case KindPoststop:
			total += p.Timeout
		}
	}
	return total
}
