package api

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Canonicalize fills in defaults and sorts lists so that equivalent jobs compare equal. It modifies the job in place.
// Call it once, before validating or sharing the job.
func (j *Job) Canonicalize() {
	j.Name = CanonicalName(j.Name)
	if j.Type == "" {
		j.Type = JobService
	}
	if j.Priority == 0 {
		j.Priority = DefaultPriority
	}
	if len(j.Datacenters) == 0 { // normalize an empty list to nil
		j.Datacenters = nil
	}
	if j.Periodic != nil {
		j.Periodic.canonicalize()
	}
	if j.Parameterized != nil {
		j.Parameterized.canonicalize()
	}
	slices.SortFunc(j.Tasks, func(a, b *Task) int { return cmp.Compare(taskName(a), taskName(b)) })
	for _, t := range j.Tasks {
		if t != nil {
			t.canonicalize()
			j.canonicalizeStableAddress(t)
			j.canonicalizeNetworks(t)
			j.canonicalizeRestartCondition(t)
			// In a periodic job, any reschedule block asks for retries.
			if t.Reschedule == DefaultReschedule(j.Type) && !t.MayEnd() && j.Periodic == nil {
				t.Reschedule = Reschedule{}
			}
		}
	}
}

// UserSpec returns a copy of the job that contains only the user-specified fields. The tasks are shared with j;
// everything else can be modified safely.
func (j *Job) UserSpec() *Job {
	out := j.spec()
	out.Tasks = slices.Clone(j.Tasks)
	if p := j.Periodic; p != nil {
		out.Periodic = &Periodic{Crons: slices.Clone(p.Crons), TimeZone: p.TimeZone,
			ProhibitOverlap: p.ProhibitOverlap, OnMissed: p.OnMissed}
	}
	if p := j.Parameterized; p != nil {
		out.Parameterized = &Parameterized{Payload: p.Payload, MetaRequired: slices.Clone(p.MetaRequired),
			MetaOptional: slices.Clone(p.MetaOptional), Parallel: p.Parallel, Keep: p.Keep}
	}
	return out
}

// taskName returns t's name, or "" if t is nil. A null in the JSON input produces a nil task, which Validate rejects
// later.
func taskName(t *Task) string {
	if t == nil {
		return ""
	}
	return t.Name
}

func (t *Task) canonicalize() {
	t.Scale = t.Scale.canonical()
	t.canonicalizePorts()
	slices.Sort(t.Aliases)
	t.canonicalizeRoutes()
	t.canonicalizeExposes()
	if t.Drain != nil && *t.Drain == DefaultDrain {
		t.Drain = nil
	}
	t.Sensitive, t.Secrets = canonicalEnv(t.Env, t.Sensitive)
	canonicalizeTemplates(t.Templates)
	t.KillSignal = canonicalSignal(t.KillSignal)
	canonicalizeMounts(t.Volumes)
	canonicalizeMounts(t.SharedMounts)
	t.canonicalizeArtifacts()
	t.canonicalizeEphemeralDisks()
	slices.SortStableFunc(t.Devices, func(a, b DeviceRequest) int { return cmp.Compare(a.Type, b.Type) })
	for i := range t.Devices {
		d := &t.Devices[i]
		d.Count, d.Share = cmp.Or(d.Count, 1), cmp.Or(d.Share, WholeDevice)
		canonicalizeConstraints(d.Constraints)
	}
	t.canonicalizeChecks()
	t.canonicalizeDependencies()
	t.canonicalizeParts()
	t.Release = t.Release.canonical()
	canonicalizeConstraints(t.Constraints)
	for i := range t.Affinities {
		a := &t.Affinities[i]
		a.Attribute = bareAttribute(a.Attribute)
		a.Operator = cmp.Or(a.Operator, OpEqual)
		a.Weight = cmp.Or(a.Weight, DefaultWeight)
	}
	for i := range t.Spreads {
		s := &t.Spreads[i]
		s.Attribute = bareAttribute(s.Attribute)
		s.Weight = cmp.Or(s.Weight, DefaultWeight)
	}
}

// canonicalEnv returns an environment's deduplicated sensitive keys and the secrets that the environment refers to.
func canonicalEnv(env map[string]string, sensitive []string) ([]string, SecretVersions) {
	slices.Sort(sensitive)
	return slices.Compact(sensitive), unpinnedSecrets(slices.Collect(maps.Values(env))...)
}

func omitDefault(value, defaultValue string) string {
	if value == defaultValue {
		return ""
	}
	return value
}

func canonicalSignal(name string) string {
	if name == "" {
		return ""
	}
	return "SIG" + strings.TrimPrefix(strings.ToUpper(name), "SIG")
}

func canonicalizeConstraints(list []Constraint) {
	for i := range list {
		c := &list[i]
		c.Attribute = bareAttribute(c.Attribute)
		c.Operator = cmp.Or(c.Operator, OpEqual)
	}
}

// bareAttribute strips the enclosing ${} from an attribute name.
func bareAttribute(s string) string {
	if inner, ok := strings.CutPrefix(s, "${"); ok {
		inner, ok = strings.CutSuffix(inner, "}")
		if ok {
			return strings.TrimSpace(inner)
		}
	}
	return s
}
