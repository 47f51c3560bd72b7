package api

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api/cron"
)

const (
	maxScaleSchedules = 16
	maxCPUTarget      = 1000 // percent; an instance can use more CPU than it has reserved
	// maxMemoryTarget leaves room for the autoscaler's 10% tolerance. An instance can't exceed its memory reservation,
	// so a higher target would never add instances.
	maxMemoryTarget = 90
)

// MaxRequestsTarget is the highest value of Scale.Requests.
const MaxRequestsTarget = 100_000

// Scale is a task's autoscaling policy. The leader keeps the task's count between Min and Max, and uses the targets to
// choose a count in that range. Without a target, the task runs Min instances.
type Scale struct {
	Min, Max int
	// CPU and Memory are targets for the average usage of the instances, as a percentage of their reservation. Zero
	// means no target. If several targets are set, the one that results in the highest count is used.
	CPU    float64 `json:",omitempty"`
	Memory float64 `json:",omitempty"`
	// Requests is the target for the average number of HTTP requests in flight per instance. Zero means no target.
	Requests int    `json:",omitempty"`
	TimeZone string `json:",omitempty"` // IANA name of the time zone for At; defaults to UTC
	// At lists scheduled changes to the limits. The most recently triggered entry applies. If several were triggered at
	// the same time, the last one in the list wins.
	At []ScaleSchedule `json:",omitempty"`
}

// ScaleSchedule overrides a policy's Min and Max each time the cron expression fires.
type ScaleSchedule struct {
	Cron     string // required
	Min, Max int
}

// AutoscaleStatus describes the autoscaling of one task. Policy and Decision are for display only.
type AutoscaleStatus struct {
	Task     string
	Min, Max int    // the limits that apply now
	Policy   string // such as "2 to 20 instances, CPU target 60%"
	// Decision is the result of the latest check. It is empty until the leader's first check, and in stale reads served
	// by a follower.
	Decision  string    `json:",omitempty"`
	DecidedAt time.Time `json:",omitzero"`
}

// HasTarget reports whether the count depends on the load on the instances.
func (s *Scale) HasTarget() bool { return s.HasResourceTarget() || s.Requests > 0 }

// HasResourceTarget reports whether the count depends on the CPU or memory usage of the instances.
func (s *Scale) HasResourceTarget() bool { return s.CPU > 0 || s.Memory > 0 }

// LimitsAt returns the limits that apply at the given time. The result's Cron is empty if the policy has no schedule.
// LimitsAt returns an error if the time zone is not available on this machine, so the state machine must not call it.
func (s *Scale) LimitsAt(now time.Time) (ScaleSchedule, error) {
	limits := ScaleSchedule{Min: s.Min, Max: s.Max}
	zone, err := cron.LoadZone(s.TimeZone)
	if err != nil {
		return limits, err
	}
	var latest time.Time
	for _, at := range s.At {
		schedule, err := cron.Parse(at.Cron)
		if err != nil {
			return limits, err
		}
		if due := schedule.Last(now, zone); !due.Before(latest) {
			limits, latest = at, due
		}
	}
	if !s.HasTarget() {
		limits.Max = limits.Min
	}
	return limits, nil
}

// Bounds returns the lowest minimum and the highest maximum in the policy, including its schedule.
func (s *Scale) Bounds() (lowest, highest int) {
	lowest, highest = s.Min, s.Max
	for _, at := range s.At {
		lowest, highest = min(lowest, at.Min), max(highest, at.Max)
	}
	return lowest, highest
}

// KeepCounts returns a copy of j in which each autoscaled task keeps its count from the current job, clamped to the
// task's Bounds. This way, submitting or reverting a job doesn't undo the autoscaler's work. It returns j itself if no
// count changes. The current job may be nil.
func (j *Job) KeepCounts(current *Job) *Job {
	if current == nil {
		return j
	}
	kept := j
	for i, t := range j.Tasks {
		if t.Scale == nil || current.Task(t.Name) == nil {
			continue
		}
		lowest, highest := t.Scale.Bounds()
		task := *t
		task.Count = min(max(current.Task(t.Name).Count, lowest), highest)
		if task.Count == t.Count {
			continue
		}
		if kept == j {
			kept = new(*j)
			kept.Tasks = slices.Clone(j.Tasks)
		}
		kept.Tasks[i] = &task
	}
	return kept
}

// CheckCount returns a CodeConflict error if the autoscaler would immediately undo a change to the given count.
func (t *Task) CheckCount(count int, now time.Time) error {
	if t.Scale == nil {
		return nil
	}
	limits, err := t.Scale.LimitsAt(now)
	if err != nil {
		return err
	}
	if inRange(count, limits.Min, limits.Max) {
		return nil
	}
	allowed := fmt.Sprintf("between %d and %d", limits.Min, limits.Max)
	if limits.Min == limits.Max {
		allowed = fmt.Sprint(limits.Min)
	}
	if limits.Cron != "" {
		allowed += " at this time"
	}
	return Errorf(CodeConflict, "task %q is autoscaled, so its count must be %s, got %d. Change the scale block in the task file instead", t.Name, allowed, count)
}

// canonical returns a canonicalized copy of the policy.
func (s *Scale) canonical() *Scale {
	if s == nil {
		return nil
	}
	c := *s
	c.TimeZone = omitDefault(s.TimeZone, "UTC")
	c.At = slices.Clone(s.At)
	return &c
}

func (t *Task) validateScale(kind JobType) error {
	if t.Scale == nil {
		return nil
	}
	if kind != JobService {
		return inBlock("scale", errorAt("", "scale is only allowed in service jobs, not in a %s job", kind))
	}
	if err := t.Scale.validate(); err != nil {
		return inBlock("scale", err)
	}
	if t.Scale.Requests > 0 && !slices.ContainsFunc(t.Routes, func(r Route) bool { return r.Redirect == "" }) {
		return inBlock("scale", errorAt("requests", "scaling on requests requires a route, because requests are counted by the edge nodes. Add a route block, or scale on cpu or memory"))
	}
	if lowest, highest := t.Scale.Bounds(); t.Count < lowest || t.Count > highest {
		return errorAt("count", "count must be between the scale block's min (%d) and max (%d), got %d", lowest,
			highest, t.Count)
	}
	return nil
}

func (s *Scale) validate() error {
	if err := checkTarget("cpu", s.CPU, maxCPUTarget); err != nil {
		return err
	}
	if err := checkTarget("memory", s.Memory, maxMemoryTarget); err != nil {
		return err
	}
	if err := s.checkLimits(s.Min, s.Max); err != nil {
		return err
	}
	switch {
	case s.Requests < 0 || s.Requests > MaxRequestsTarget:
		return outOfRange("requests", 1, MaxRequestsTarget, s.Requests)
	case !s.HasTarget() && len(s.At) == 0:
		return errorAt("", `scale requires a target (such as cpu = "60%%") or a schedule of "at" blocks`)
	case len(s.At) == 0 && s.TimeZone != "":
		return errorAt("time_zone", `time_zone has no effect without "at" blocks`)
	case len(s.At) == 1:
		return errorAt("at", `a schedule requires at least two "at" blocks: each applies until the next one starts`)
	case len(s.At) > maxScaleSchedules:
		return tooMany("at", "at blocks", maxScaleSchedules, len(s.At))
	}
	if _, err := cron.LoadZone(s.TimeZone); err != nil {
		return errorAt("time_zone", "%w", err)
	}
	for _, at := range s.At {
		if !printableUpTo(at.Cron, maxKey) || strings.TrimSpace(at.Cron) == "" {
			return errorAt("at", `invalid cron expression %.40q: use a schedule such as "0 8 * * mon-fri"`, at.Cron)
		}
		if _, err := cron.Parse(at.Cron); err != nil {
			return inBlock(fmt.Sprintf("at %q", at.Cron), err)
		}
		if err := s.checkLimits(at.Min, at.Max); err != nil {
			return inBlock(fmt.Sprintf("at %q", at.Cron), err)
		}
	}
	return nil
}

func checkTarget(key string, percent, limit float64) error {
	if percent == 0 || inRange(percent, 1, limit) {
		return nil
	}
	return errorAt(key, "%s must be between 1%% and %v%%, got %v%%", key, limit, percent)
}

func (s *Scale) checkLimits(lowest, highest int) error {
	switch {
	case lowest < 0 || lowest > MaxTaskInstances:
		return outOfRange("min", 0, MaxTaskInstances, lowest)
	case highest > MaxTaskInstances:
		return outOfRange("max", 0, MaxTaskInstances, highest)
	case highest < lowest:
		return errorAt("max", "max must be at least min (%d), got %d", lowest, highest)
	case lowest == 0 && highest > 0 && s.HasTarget():
		return errorAt("min", "min must be at least 1, because a task without instances has no usage to measure")
	}
	return nil
}

// Scaling records a change to a task's count. Scaling does not create a new job version because the instance
// specification is unchanged.
type Scaling struct {
	At   time.Time // when the task was scaled, according to the leader's clock
	By   string
	What Reason // the task, its old count, its new count and the autoscaler's reason
}

// ScaleRequest changes a task's instance count.
type ScaleRequest struct {
	Task       string `json:",omitempty"` // optional if the job has only one task
	Count      int
	CheckIndex *uint64 `json:",omitempty"` // see RevertRequest.CheckIndex
}

// CheckScale returns the index of the task to scale, or an error if it cannot be scaled. The task name may be empty if
// the job has only one task.
func (j *Job) CheckScale(task string, count int) (int, error) {
	var names []string
	for _, t := range j.Tasks {
		names = append(names, t.Name)
	}
	index := slices.Index(names, task)
	switch {
	case count < 0 || count > MaxTaskInstances:
		return 0, Errorf(CodeInvalid, "%w", outOfRange("count", 0, MaxTaskInstances, count))
	case j.OneOff != nil:
		return 0, j.CheckNotOneOff()
	case j.Stopped:
		return 0, Errorf(CodeConflict, "job %.80q is stopped: start it with 'cube task run%s' first", j.Name,
			NamespaceFlag(j.Namespace()))
	case j.Type.EveryNode():
		return 0, Errorf(CodeInvalid, "job %.80q cannot be scaled: a %s job runs one instance on every node", j.Name,
			j.Type)
	case task == "" && len(names) == 1:
		index = 0
	case task == "":
		return 0, Errorf(CodeInvalid,
			"job %.80q has %d tasks: specify a task, such as %s/%s", j.Name, len(names), j.Name, names[0])
	case index < 0:
		return 0, Errorf(CodeNotFound, "job %.80q has no task %.80q. Available: %s", j.Name, task, strings.Join(names,
			", "))
	}
	if j.Tasks[index].Parallel > 0 && count > MaxArray {
		return 0, Errorf(CodeInvalid, "%w", errLargeArray(count))
	}
	if err := j.checkOneWriter(j.Tasks[index], count); err != nil {
		return 0, err
	}
	if count <= j.Tasks[index].Count {
		return index, nil
	}
	if err := j.WithCount(index, count).validateTogether(); err != nil {
		return 0, Errorf(CodeInvalid, "%w", err)
	}
	return index, nil
}

// WithCount returns a copy of j in which the task at the index is scaled. The count applies at once, even if the task
// waits for a release step.
func (j *Job) WithCount(index, count int) *Job {
	task := *j.Tasks[index]
	task.Count = count
	scaled := *j
	scaled.Tasks = slices.Clone(j.Tasks)
	scaled.Tasks[index] = &task
	scaled.dropKeptCounts(func(name string) bool { return name == task.Name })
	return &scaled
}
