package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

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
		if err := j.validateTaskInCompleteJob(t); err != nil {
			return Errorf(CodeInvalid, "job %q: %w", j.Name, inBlock(fmt.Sprintf("task %q", t.Name), err))
		}
	}
	if err := j.validateSize(); err != nil {
		return Errorf(CodeInvalid, "job %q: %w", j.Name, err)
	}
	if err := j.validateFailover(); err != nil {
		return Errorf(CodeInvalid, "job %q: %w", j.Name, err)
	}
	if err := j.validateTogether(); err != nil {
		return Errorf(CodeInvalid, "job %q: %w", j.Name, err)
	}
	return nil
}

// validateTaskInCompleteJob runs the checks of a task that ValidateTasks leaves out.
func (j *Job) validateTaskInCompleteJob(t *Task) error {
	if err := j.validateStableAddress(t); err != nil {
		return err
	}
	if err := j.validateVariables(t); err != nil {
		return err
	}
	if err := j.validateAliases(t); err != nil {
		return err
	}
	return j.validateWriterPerTask(t)
}

// ValidateTasks is like Validate but does not check variable references, since that requires the complete job. Use it
// to validate tasks before the rest of the job has been parsed.
func (j *Job) ValidateTasks() error {
	if err := CheckJobName(j.Name); err != nil {
		return Errorf(CodeInvalid, "job name %.80q %w", j.Name, err)
	}
	err := j.validateContents()
	if err == nil {
		return nil
	}
	code := CodeInvalid
	if CodeOf(err) == CodeNotSupported {
		code = CodeNotSupported
	}
	return Errorf(code, "job %q: %w", j.Name, err)
}

// validateContents checks the job's settings and its tasks.
func (j *Job) validateContents() error {
	if err := j.validateSettings(); err != nil {
		return err
	}
	patterns := 0
	for i, t := range j.Tasks {
		if t == nil {
			return fmt.Errorf("task %d is null", i)
		}
		patterns += t.patternSize()
		if patterns > MaxPatternSize {
			return fmt.Errorf(
				"the regular expressions exceed the total size limit: repetitions such as {100} multiply their size")
		}
		if i > 0 && j.Tasks[i-1].Name == t.Name {
			return fmt.Errorf("task %q is defined twice", t.Name)
		}
		if err := j.validateTask(t); err != nil {
			return inBlock(fmt.Sprintf("task %q", t.Name), err)
		}
	}
	if err := j.validateAcrossTasks(); err != nil {
		return err
	}
	return j.validateWriters()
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
		return inBlock("update", err)
	}
	return inBlock("release", t.validateRelease(j.Type))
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
		if dc == "" || !printableUpTo(dc, maxKey) {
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
		t.validateDatabase,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	if err := t.Resources.validate(t.Driver); err != nil {
		return inBlock("resources", err)
	}
	if err := t.validateDevices(); err != nil {
		return inBlock("resources", err)
	}
	if err := t.Restart.validate(); err != nil {
		return inBlock("restart", err)
	}
	if err := t.Reschedule.validate(t); err != nil {
		return inBlock("reschedule", err)
	}
	if err := t.Update.validate(); err != nil {
		return inBlock("update", err)
	}
	if err := t.validateMigrate(); err != nil {
		return inBlock("migrate", err)
	}
	return inBlock("disconnect", t.Disconnect.validate())
}

// validateProgram checks the driver, its options, and the program.
func (t *Task) validateProgram() error {
	if err := CheckOptions(t.Driver, t.Config); err != nil {
		return err
	}
	if err := t.validateImageAndCommand(); err != nil {
		return err
	}
	// A variable may hold an absolute path.
	relativeWorkDir := t.WorkDir != "" && t.WorkDir[0] != '/' && !strings.HasPrefix(t.WorkDir, "${")
	if relativeWorkDir && !TraitsOf(t.Driver).HostFiles {
		return errorAt("work_dir", "work_dir must be an absolute path, got %.80q", t.WorkDir)
	}
	if len(t.Args) > maxEntries {
		return tooMany("args", "args", maxEntries, len(t.Args))
	}
	if err := checkImageReference(t.Image); err != nil {
		return err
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

// validateImageAndCommand checks that the task has what its driver needs, and the form of the image name.
func (t *Task) validateImageAndCommand() error {
	traits := TraitsOf(t.Driver)
	switch {
	case traits.NeedsImage && t.Image == "":
		return errorAt("image", "image is required for the %s driver", t.Driver)
	case traits.NeedsCommand && t.Command == "":
		return errorAt("command", "command is required for the %s driver", t.Driver)
	case traits.Program && t.Image != "":
		return errorAt("image", "image is not supported by the %s driver", t.Driver)
	case !printableUpTo(t.Image, maxImageName) || strings.HasPrefix(t.Image, "-") ||
		strings.ContainsAny(t.Image, " \t"):
		return errorAt("image", "invalid image %.80q", t.Image)
	}
	return nil
}

// checkImageReference checks the syntax of an image name. It leaves names that contain variables to the client.
func checkImageReference(image string) error {
	if image == "" || strings.Contains(image, "${") {
		return nil
	}
	name, _ := CutLocalPin(image)
	if _, err := reference.ParseAnyReference(name); err != nil {
		return errorAt("image", "invalid image %.80q: %w", image, err)
	}
	return nil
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
		case key == "" || !printableUpTo(key, maxKey) || strings.ContainsAny(key, "=\x00\n"):
			return errorAt("env", "env: invalid variable name %.80q", key)
		case len(t.Env[key]) > maxValue || strings.ContainsRune(t.Env[key], 0):
			return inBlock("env", errorAt(key,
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
		if key == "" || !printableUpTo(key, maxKey) {
			return errorAt(what, "%s: invalid key %.80q", what, key)
		}
		if len(m[key]) > maxText {
			return inBlock(what, errorAt(key, "%s must be at most %d bytes", key, maxText))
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
		const rightToLeftOverride = 0x202e
		return unicode.IsControl(r) || r == rightToLeftOverride || r == unicode.ReplacementChar
	})
}

// printableUpTo reports whether s is printable and has at most limit bytes.
func printableUpTo(s string, limit int) bool { return len(s) <= limit && printable(s) }

// inRange reports whether v lies between lowest and highest, both included.
func inRange[T cmp.Ordered](v, lowest, highest T) bool { return v >= lowest && v <= highest }

func (t *Task) validateMaxRunDuration(kind JobType) error {
	d := t.MaxRunDuration
	if d == 0 {
		return nil
	}
	switch {
	case !kind.Completes():
		return errorAt("max_run_duration",
			"max_run_duration is only allowed in batch and sysbatch jobs: a %s job runs until it is stopped", kind)
	case d < time.Second || d > maxRun:
		return outOfRange("max_run_duration", time.Second, maxRun, d)
	}
	return nil
}

func (t *Task) validateParallel(kind JobType) error {
	if t.Parallel == 0 {
		return nil
	}
	switch {
	case kind != JobBatch:
		return errorAt("parallel", `parallel needs type = "batch". To limit an update, use max_parallel in the update block`)
	case t.Parallel < 0 || t.Parallel > MaxArray:
		return outOfRange("parallel", 1, MaxArray, t.Parallel)
	case t.Count > MaxArray:
		return errLargeArray(t.Count)
	}
	return nil
}

// validateKind rejects settings that the job type does not support.
func (t *Task) validateKind(kind JobType) error {
	if err := t.validateMaxRunDuration(kind); err != nil {
		return err
	}
	if err := t.validateParallel(kind); err != nil {
		return err
	}
	if err := t.Disconnect.validateFor(kind); err != nil {
		return inBlock("disconnect", err)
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
		return inBlock(fmt.Sprintf("depends_on %q", t.DependsOn[0].Task),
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
	if t.Drain != nil && !inRange(*t.Drain, 0, maxTimeout) {
		return outOfRange("drain", 0, maxTimeout, *t.Drain)
	}
	if t.KillSignal != "" && !slices.Contains(KillSignals(), t.KillSignal) {
		return notOneOf("kill_signal", t.KillSignal, KillSignals()...)
	}
	return nil
}
