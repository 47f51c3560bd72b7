package api

import (
	"slices"
	"strings"
	"testing"
)

func withRelease(change func(*Job, *Task)) *Job {
	t := DefaultTask("web")
	t.Image = "web:1"
	t.Env = map[string]string{"USER": "app", "TOKEN": "one"}
	t.Sensitive = []string{"TOKEN"}
	t.Volumes = []VolumeRequest{{Name: "data", Destination: "/data"}}
	t.Release = &Release{Args: []string{"migrate"}, Env: map[string]string{"USER": "hunter2"},
		Sensitive: []string{"USER"}}
	j := &Job{Name: "web", Tasks: []*Task{t}}
	change(j, t)
	j.Canonicalize()
	return j
}

func TestPendingReleases(t *testing.T) {
	old := withRelease(func(*Job, *Task) {})
	failed := withRelease(func(j *Job, t *Task) { j.Unreleased, t.Image = []string{"web"}, "web:2" })
	for name, c := range map[string]struct {
		change func(*Job, *Task)
		runs   bool
	}{
		"back to the image that is serving": {func(*Job, *Task) {}, false},
		"the image that failed":             {func(_ *Job, t *Task) { t.Image = "web:2" }, true},
		"other args":                        {func(_ *Job, t *Task) { t.Release.Args = []string{"seed"} }, true},
		"the task's environment":            {func(_ *Job, t *Task) { t.Env["USER"] = "other" }, false},
		"a sensitive value of the step":     {func(_ *Job, t *Task) { t.Release.Env["USER"] = "other" }, false},
	} {
		if got := withRelease(c.change).PendingReleases([]*Job{failed, old}); (len(got) > 0) != c.runs {
			t.Errorf("%s: pending releases are %v", name, got)
		}
	}
}

func TestReleaseKeepsValuesSensitive(t *testing.T) {
	j := withRelease(func(*Job, *Task) {})
	if diff := plainJSON(DiffJobs(nil, j)) + plainJSON(j.Redacted()); strings.Contains(diff, "hunter2") {
		t.Errorf("a sensitive value is shown: %s", diff)
	}
	// The servers encrypt each value for its location, so the one-off job must have it at the same one.
	sealed := j.ReplaceSensitive(func(location, _ string) string { return location })
	var opened []string
	sealed.ReleaseJob(sealed.Tasks[0]).ReplaceSensitive(func(location, value string) string {
		if location == value {
			opened = append(opened, location)
		}
		return value
	})
	if want := []string{"web/web env TOKEN", "web/web env USER"}; !slices.Equal(opened, want) {
		t.Errorf("the step can decrypt %q, want %q", opened, want)
	}
}

func TestInvalidReleases(t *testing.T) {
	for want, change := range map[string]func(*Job, *Task){
		"only allowed in a service job": func(j *Job, _ *Task) { j.Type = JobBatch },
		"requires a command or args":    func(_ *Job, t *Task) { t.Release.Args = nil },
		"does not define volume":        func(_ *Job, t *Task) { t.Release.Volumes = []string{"other"} },
		"has its own volume":            func(_ *Job, t *Task) { t.Count, t.Release.Volumes = 2, []string{"data"} },
		"unknown variable":              func(_ *Job, t *Task) { t.Release.Args = []string{"${CUBE_NOPE}"} },
	} {
		if err := withRelease(change).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestWhatAReleaseStepHolds(t *testing.T) {
	for name, c := range map[string]struct {
		job   string
		task  Task
		waits bool
	}{
		"the same image":              {"worker", Task{Image: "web:2@sha256:22"}, true},
		"another name for it":         {"worker", Task{Image: "cube.internal/worker@sha256:22"}, true},
		"a sidecar with it":           {"worker", Task{Parts: []TaskPart{{Image: "web@sha256:22"}}}, true},
		"another image":               {"worker", Task{Image: "web:2@sha256:11"}, false},
		"a task in another namespace": {"staging:worker", Task{Image: "web:2@sha256:22"}, false},
	} {
		web := withRelease(func(_ *Job, t *Task) { t.Image = "web:2@sha256:22" })
		file := []*Job{web, {Name: c.job, Tasks: []*Task{&c.task}}}
		if got := WithReleaseWaits(file, func(string) []*Job { return nil })[1]; got.AwaitsAnyRelease() != c.waits {
			t.Errorf("%s: it waits for %+v", name, got.Holds)
		}
	}
}

func TestRejectedCodeStaysHeldWithoutItsFile(t *testing.T) {
	web := withRelease(func(*Job, *Task) {})
	worker := &Job{Name: "worker", Tasks: []*Task{{Name: "worker", Image: web.Tasks[0].Image}}}
	stored := map[string][]*Job{}
	versions := func(job string) []*Job { return stored[job] }
	for _, j := range WithReleaseWaits([]*Job{web, worker}, versions) {
		stored[j.Name] = []*Job{j}
	}
	if !WithReleaseWaits([]*Job{worker}, versions)[0].AwaitsAnyRelease() {
		t.Error("the worker got around the step by being submitted alone")
	}
	web = withRelease(func(_ *Job, t *Task) { t.Release = nil })
	if WithReleaseWaits([]*Job{worker, web}, versions)[0].AwaitsAnyRelease() {
		t.Error("the worker waits for a step that was removed")
	}
}
