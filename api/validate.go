package api

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"

	"cube/api/brief"
)

// Validate checks a canonicalized job. It returns a single-line error that identifies the field, such as task "web":
// port "http": static must be between 1 and 65535, got 65536. The error code is CodeInvalid, or CodeNotSupported for
// features that are not yet implemented.
func (j *Job) Validate() error {
	if err := j.ValidateTasks(); err != nil {
		return err
	}
	for _, t := range j.Tasks {
		err := j.validateStableAddress(t)
		if err == nil {
			err = j.validateVariables(t)
		}
		if err == nil {
			err = j.validateWriterPerTask(t)
		}
		if err != nil {
			return Errorf(CodeInvalid, "job %q: %w", j.Name, in(fmt.Sprintf("task %q", t.Name), err))
		}
	}
	err := j.validateSize()
	if err == nil {
		err = j.validateTogether()
	}
	if err != nil {
		return Errorf(CodeInvalid, "job %q: %w", j.Name, err)
	}
	return nil
}

// ValidateTasks is like Validate but does not check variable references, since that requires the complete job. Use it
// to validate tasks before the rest of the job has been parsed.
func (j *Job) ValidateTasks() error {
	if err := CheckJobName(j.Name); err != nil {
		return Errorf(CodeInvalid, "job name %.80q %w", j.Name, err)
	}
	err := j.validateSettings()
	patterns := 0
	for i, t := range j.Tasks {
		if err != nil {
			break
		}
		if t == nil {
			err = fmt.Errorf("task %d is null", i)
		} else if patterns += t.patternSize(); patterns > MaxPatternSize {
			err = fmt.Errorf(
				"the regular expressions exceed the total size limit: repetitions such as {100} multiply their size")
		} else if i > 0 && j.Tasks[i-1].Name == t.Name {
			err = fmt.Errorf("task %q is defined twice", t.Name)
		} else {
			err = in(fmt.Sprintf("task %q", t.Name), j.validateTask(t))
		}
	}
	if err == nil {
		err = j.validateAcrossTasks()
	}
	if err == nil {
		err = j.validateWriters()
	}
	if err == nil {
		return nil
	}
	code := CodeInvalid
	if CodeOf(err) == CodeNotSupported {
		code = CodeNotSupported
	}
	return Errorf(code, "job %q: %w", j.Name, err)
}

func (j *Job) validateAcrossTasks() error {
	if err := j.validateDependencies(); err != nil {
		return err
	}
	if err := j.validateRouting(); err != nil {
		return err
	}
	if err := j.validateVolumeBackups(); err != nil {
		return err
	}
	return j.validateSeeds()
}

func (j *Job) validateTask(t *Task) error {
	if err := t.validateRestartCondition(j.Type); err != nil {
		return err
	}
	if err := t.validate(); err != nil {
		return err
	}
	if err := t.validateScale(j.Type); err != nil {
		return err
	}
	if err := t.validateKind(j.Type); err != nil {
		return err
	}
	if err := t.Update.validateFor(j.Type); err != nil {
		return in("update", err)
	}
	return in("release", t.validateRelease(j.Type))
}

func (j *Job) validateSettings() error {
	switch j.Type {
	case JobService, JobBatch, JobSystem, JobSysbatch:
	default:
		return notOneOf("type", string(j.Type), string(JobService), string(JobBatch), string(JobSystem),
			string(JobSysbatch))
	}
	if j.Priority < MinPriority || j.Priority > MaxPriority {
		return outOfRange("priority", MinPriority, MaxPriority, j.Priority)
	}
	if j.Scheduler != "" && !slices.Contains(Algorithms(), j.Scheduler) {
		return notOneOf("scheduler", j.Scheduler, Algorithms()...)
	}
	if j.Scheduler != "" && j.Type.EveryNode() {
		return errorAt("scheduler", "scheduler is not allowed in a %s job, which runs on every node", j.Type)
	}
	if len(j.Datacenters) > maxEntries {
		return tooMany("datacenters", "datacenters", maxEntries, len(j.Datacenters))
	}
	for _, dc := range j.Datacenters {
		if dc == "" || len(dc) > maxKey || !printable(dc) {
			return errorAt("datacenters", "invalid datacenter name %.80q", dc)
		}
	}
	if len(j.Tasks) == 0 {
		return errorAt("", "a job must have at least one task")
	}
	if len(j.Tasks) > MaxJobTasks {
		return tooMany("", "tasks", MaxJobTasks, len(j.Tasks))
	}
	if err := checkPairs("meta", j.Meta); err != nil {
		return err
	}
	if err := j.validateLaunches(); err != nil {
		return err
	}
	return j.validateParameterized()
}

func (t *Task) validate() error {
	if err := CheckName(t.Name); err != nil {
		return errorAt("", "the name %w", err)
	}
	if t.Count < 0 || t.Count > MaxTaskInstances {
		return outOfRange("count", 0, MaxTaskInstances, t.Count)
	}
	for _, check := range []func() error{
		t.validateProgram, t.validateEnvironment, t.validatePorts, t.validateChecks, t.validateVolumes,
		t.validateEphemeralDisks, t.validateTemplates, t.validateParts, t.validateShutdown, t.validatePlacement,
		t.validateRoutes, t.validateExposes, t.validateArtifacts, t.validateSandbox, t.validateAPI,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	if err := t.Resources.validate(t.Driver); err != nil {
		return in("resources", err)
	}
	if err := t.validateDevices(); err != nil {
		return in("resources", err)
	}
	if err := t.Restart.validate(); err != nil {
		return in("restart", err)
	}
	if err := t.Reschedule.validate(t); err != nil {
		return in("reschedule", err)
	}
	if err := t.Update.validate(); err != nil {
		return in("update", err)
	}
	if err := t.validateMigrate(); err != nil {
		return in("migrate", err)
	}
	return in("disconnect", t.Disconnect.validate())
}

// validateProgram checks the driver, its options, and the program.
func (t *Task) validateProgram() error {
	if err := CheckOptions(t.Driver, t.Config); err != nil {
		return err
	}
	traits := TraitsOf(t.Driver)
	switch {
	case traits.NeedsImage && t.Image == "":
		return errorAt("image", "image is required for the %s driver", t.Driver)
	case traits.NeedsCommand && t.Command == "":
		return errorAt("command", "command is required for the %s driver", t.Driver)
	case traits.Program && t.Image != "":
		return errorAt("image", "image is not supported by the %s driver", t.Driver)
	case len(t.Image) > maxImageName || strings.HasPrefix(t.Image, "-") || strings.ContainsAny(t.Image, " \t") ||
		!printable(t.Image):
		return errorAt("image", "invalid image %.80q", t.Image)
	case !traits.HostFiles && t.WorkDir != "" && t.WorkDir[0] != '/' && !strings.HasPrefix(t.WorkDir, "${"):
		return errorAt("work_dir", "work_dir must be an absolute path, got %.80q", t.WorkDir)
	case len(t.Args) > maxEntries:
		return tooMany("args", "args", maxEntries, len(t.Args))
	}
	if !strings.Contains(t.Image, "${") && t.Image != "" { // the client validates image names that contain variables
		name, _ := CutLocalPin(t.Image)
		if _, err := reference.ParseAnyReference(name); err != nil {
			return errorAt("image", "invalid image %.80q: %w", t.Image, err)
		}
	}
	for _, text := range t.Args {
		if err := checkArgument("args", text); err != nil {
			return err
		}
	}
	if err := checkText("command", t.Command); err != nil {
		return err
	}
	if err := checkText("user", t.User); err != nil {
		return err
	}
	if err := checkText("work_dir", t.WorkDir); err != nil {
		return err
	}
	if err := t.SensitiveValues.validate(); err != nil {
		return err
	}
	return checkPull(t.Pull)
}

func checkText(key, text string) error { return checkTextUpTo(maxText, key, text) }

// checkArgument leaves room for a whole script.
func checkArgument(key, text string) error { return checkTextUpTo(maxValue, key, text) }

func checkTextUpTo(limit int, key, text string) error {
	if len(text) > limit || strings.ContainsRune(text, 0) {
		return errorAt(key,
			"%s must be at most %d bytes and must not contain NUL characters, got %.40q", key, limit, text)
	}
	return nil
}

func (t *Task) validateEnvironment() error {
	if len(t.Env) > maxEntries {
		return tooMany("env", "environment variables", maxEntries, len(t.Env))
	}
	for _, key := range sortedKeys(t.Env) {
		switch {
		case key == "" || len(key) > maxKey || strings.ContainsAny(key, "=\x00\n") || !printable(key):
			return errorAt("env", "env: invalid variable name %.80q", key)
		case len(t.Env[key]) > maxValue || strings.ContainsRune(t.Env[key], 0):
			return in("env", errorAt(key,
				"%s must be at most %d bytes and must not contain NUL characters", key, maxValue))
		}
	}
	for _, key := range t.Sensitive {
		if _, ok := t.Env[key]; !ok {
			return errorAt("env", "sensitive: variable %.80q is not defined in env", key)
		}
	}
	return checkPairs("meta", t.Meta)
}

func checkPairs(what string, m map[string]string) error {
	if len(m) > maxEntries {
		return tooMany(what, "entries in "+what, maxEntries, len(m))
	}
	for _, key := range sortedKeys(m) {
		if key == "" || len(key) > maxKey || !printable(key) {
			return errorAt(what, "%s: invalid key %.80q", what, key)
		}
		if len(m[key]) > maxText {
			return in(what, errorAt(key, "%s must be at most %d bytes", key, maxText))
		}
	}
	return nil
}

func (r Restart) validate() error {
	switch {
	case r.Attempts < -1 || r.Attempts > MaxTaskInstances:
		return errorAt("attempts", "attempts must be between 0 and %d, or -1 for no limit, got %d", MaxTaskInstances,
			r.Attempts)
	case r.Mode != RestartDelay && r.Mode != RestartFail:
		return notOneOf("mode", r.Mode, RestartDelay, RestartFail)
	case r.Interval < minInterval || r.Interval > year:
		return outOfRange("interval", minInterval, year, r.Interval)
	case r.Delay < 0 || r.Delay > maxTimeout:
		return outOfRange("delay", 0, maxTimeout, r.Delay)
	case r.MaxDelay < r.Delay || r.MaxDelay > maxTimeout:
		return errorAt("max_delay", "max_delay must be between delay (%s) and %s, got %s", brief.Duration(r.Delay),
			brief.Duration(maxTimeout), brief.Duration(r.MaxDelay))
	case r.Attempts == 0 && r.Mode == RestartDelay:
		return errorAt("attempts",
			"attempts = 0 requires mode = \"fail\": with mode \"delay\", the task would never restart")
	case r.Attempts < 0 && r.Mode == RestartFail:
		return errorAt("mode", "mode = \"fail\" requires \"attempts\" (the maximum number of restarts per interval)")
	}
	return nil
}

// printable reports whether s is free of control characters that a terminal would interpret.
func printable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool {
		return r < 0x20 || r == 0x7f || (r >= 0x80 && r < 0xa0) ||
			r == 0x202e || r == 0xfffd
	})
}

// validateKind rejects settings that the job type does not support.
func (t *Task) validateKind(kind JobType) error {
	switch d := t.MaxRunDuration; {
	case d == 0:
	case !kind.Completes():
		return errorAt("max_run_duration",
			"max_run_duration is only allowed in batch and sysbatch jobs: a %s job runs until it is stopped", kind)
	case d < time.Second || d > maxRun:
		return outOfRange("max_run_duration", time.Second, maxRun, d)
	}
	switch {
	case t.Parallel == 0:
	case kind != JobBatch:
		return errorAt("parallel", `parallel needs type = "batch". To limit an update, use max_parallel in the update block`)
	case t.Parallel < 0 || t.Parallel > MaxArray:
		return outOfRange("parallel", 1, MaxArray, t.Parallel)
	case t.Count > MaxArray:
		return errLargeArray(t.Count)
	}
	if err := t.Disconnect.validateFor(kind); err != nil {
		return in("disconnect", err)
	}
	if !kind.EveryNode() {
		return nil
	}
	switch {
	case t.Count != 1: // Count defaults to 1, so any other value was set explicitly.
		return errorAt("count", "count is not allowed in a %s job, which runs one instance on every node", kind)
	case len(t.Affinities) > 0:
		return errorAt("affinity",
			"affinity is not allowed in a %s job, which runs on every node: use constraint to exclude nodes", kind)
	case len(t.DependsOn) > 0:
		return in(fmt.Sprintf("depends_on %q", t.DependsOn[0].Task),
			errorAt("", "%w", Errorf(CodeNotSupported, "depends_on is not supported in a %s job yet", kind)))
	case len(t.Spreads) > 0:
		return errorAt("spread", "spread is not allowed in a %s job, which runs one instance on every node", kind)
	}
	return nil
}

// KillSignals lists the signals that kill_signal accepts.
func KillSignals() []string {
	return []string{"SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2", "SIGABRT", "SIGALRM", "SIGWINCH",
		"SIGKILL"}
}

func (t *Task) validateShutdown() error {
	if t.KillTimeout < 0 || t.KillTimeout > maxTimeout {
		return outOfRange("kill_timeout", 0, maxTimeout, t.KillTimeout)
	}
	if t.ShutdownDelay < 0 || t.ShutdownDelay > maxTimeout {
		return outOfRange("shutdown_delay", 0, maxTimeout, t.ShutdownDelay)
	}
	if t.Drain != nil && (*t.Drain < 0 || *t.Drain > maxTimeout) {
		return outOfRange("drain", 0, maxTimeout, *t.Drain)
	}
	if t.KillSignal != "" && !slices.Contains(KillSignals(), t.KillSignal) {
		return notOneOf("kill_signal", t.KillSignal, KillSignals()...)
	}
	return nil
}
