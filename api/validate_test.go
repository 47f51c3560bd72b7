package api

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"
)

// validJob returns a valid job that uses most settings.
func validJob() *Job {
	t := DefaultTask("web")
	t.Image, t.Count = "hello:1", 3
	t.Ports = []Port{{Label: "http", To: 80}, {Label: "admin", Static: 8081}}
	t.Env = map[string]string{"A": "b", "TOKEN": "s3cret"}
	t.Sensitive = []string{"TOKEN"}
	t.Constraints = []Constraint{{Attribute: "${attr.kernel.name}", Value: "linux"}, {Operator: OpDistinctHosts}}
	t.Affinities = []Affinity{{Attribute: "meta.rack", Value: "r1"}}
	t.Spreads = []Spread{{Attribute: "node.name", Targets: []SpreadTarget{{"n1", 60}, {"n2", 40}}}}
	t.KillSignal = "int"
	live, ready := DefaultCheck("live"), DefaultCheck("ready")
	live.Type = CheckTCP
	live.Port = "http"
	live.RestartAfter = 3
	ready.Type = CheckHTTP
	ready.Port = "admin"
	ready.Headers = map[string]string{"Host": "shop"}
	ready.Interval = time.Second
	t.Checks = []Check{ready, live}
	t.Config = map[string]any{"hostname": "h"}
	proxy, tidy := DefaultPart(KindSidecar, "proxy"), DefaultPart(KindPoststop, "tidy")
	proxy.Image, tidy.Image = "proxy:1", "hello:1"
	t.Parts = []TaskPart{tidy, proxy}
	j := &Job{Name: "shop", Tasks: []*Task{t}}
	j.Canonicalize()
	return j
}

func TestCanonicalJobIsValid(t *testing.T) {
	j := validJob()
	if err := j.Validate(); err != nil {
		t.Fatal(err)
	}
	task := j.Tasks[0]
	if j.Type != JobService || j.Priority != DefaultPriority || task.KillSignal != "SIGINT" ||
		task.Ports[0].Label != "admin" ||
		task.Constraints[0] != (Constraint{"attr.kernel.name", "=", "linux"}) || task.Affinities[0].Weight != 50 ||
		task.Spreads[0].Weight != 50 {
		t.Errorf("not canonical: job %+v, task %+v", j, task)
	}
	if live, ready := task.Checks[0], task.Checks[1]; live.Path != "" || live.Timeout != DefaultCheckTimeout ||
		ready.Path != "/" || ready.Method != "GET" || ready.Timeout != time.Second {
		t.Errorf("checks are not canonical: %+v", task.Checks)
	}
}

func TestValidImages(t *testing.T) {
	digest := "sha256:" + strings.Repeat("0a", 32)
	for _, image := range []string{
		"hello", "hello:1", "team/hello", "registry.example:5000/team/hello:1.2-rc3@" + digest, "hello@" + digest,
		digest, "677fc6dc8bf7",
		"registry.${node.datacenter}.example/hello:${meta.tag}",
	} {
		j := validJob()
		j.Tasks[0].Image = image
		if err := j.Validate(); err != nil {
			t.Errorf("%s: %v", image, err)
		}
	}
}

func TestInvalidJobs(t *testing.T) {
	cases := map[string]struct {
		break_ func(*Job, *Task)
		want   string
	}{
		"no name": {func(j *Job, _ *Task) { j.Name = "" }, `job name "" must not be empty`},
		"path in name": {func(j *Job, _ *Task) { j.Name = "../x" },
			`job name "../x" must contain only lowercase letters, digits and hyphens, and must not`},
		"control in name": {func(_ *Job, k *Task) { k.Name = "a\x1b" },
			"the name must contain only lowercase letters, digits and hyphens, and must not start or"},
		"long name": {func(_ *Job, k *Task) { k.Name = strings.Repeat("a", 64) },
			"the name must be at most 63 characters, got 64"},
		"service with max_run_duration": {func(_ *Job, k *Task) { k.MaxRunDuration = time.Hour },
			"max_run_duration is only allowed in batch and sysbatch jobs: a service job runs until it"},
		"negative max_run_duration": {func(j *Job, k *Task) { j.Type, k.MaxRunDuration = JobBatch, -1 },
			"max_run_duration must be between 1s and 1 year, got -1ns"},
		"system with count": {func(j *Job, _ *Task) { j.Type = JobSystem },
			"count is not allowed in a system job, which runs one instance on every node"},
		"system, affinity": {func(j *Job, k *Task) { j.Type, k.Count, k.Spreads = JobSystem, 1, nil },
			"affinity is not allowed in a system job, which runs on every node: use constraint to"},
		"sysbatch, spread": {func(j *Job, k *Task) { j.Type, k.Count, k.Affinities = JobSysbatch, 1, nil },
			"spread is not allowed in a sysbatch job, which runs one instance on every node"},
		"system, scheduler": {func(j *Job, _ *Task) { j.Type, j.Scheduler = JobSystem, AlgorithmSpread },
			"scheduler is not allowed in a system job, which runs on every node"},
		"type": {func(j *Job, _ *Task) { j.Type = "daemon" }, "daemon"},
		"priority": {func(j *Job, _ *Task) { j.Priority = 101 },
			"priority must be between 1 and 100, got 101"},
		"scheduler": {func(j *Job, _ *Task) { j.Scheduler = "best" }, "best"},
		"no task":   {func(j *Job, _ *Task) { j.Tasks = nil }, "a job must have at least one task"},
		"null task": {func(j *Job, _ *Task) { j.Tasks[0] = nil }, "null"},
		"twice":     {func(j *Job, k *Task) { j.Tasks = append(j.Tasks, k) }, `task "web" is defined twice`},
		"count -1":  {func(_ *Job, k *Task) { k.Count = -1 }, "count must be between 0 and 100000, got -1"},
		"count 1e9": {func(_ *Job, k *Task) { k.Count = 1e9 },
			"count must be between 0 and 100000, got 1000000000"},
		"image, digest": {func(_ *Job, k *Task) { k.Image = "a@sha256:zz" },
			`invalid image "a@sha256:zz": invalid reference format`},
		"image, capitals": {func(_ *Job, k *Task) { k.Image = "Hello" }, "must be lowercase"},
		"image, no tag": {func(_ *Job, k *Task) { k.Image = "hello:" },
			`invalid image "hello:": invalid reference format`},
		"image, URL": {func(_ *Job, k *Task) { k.Image = "https://hub/hello" },
			`invalid image "https://hub/hello": invalid reference format`},
		"driver":        {func(_ *Job, k *Task) { k.Driver = "podman" }, "podman"},
		"option":        {func(_ *Job, k *Task) { k.Config["mac_address"] = true }, "mac_address"},
		"option's kind": {func(_ *Job, k *Task) { k.Config["read_only"] = "yes" }, "read_only"},
		"no image":      {func(_ *Job, k *Task) { k.Image = "" }, "image is required"},
		"image a flag":  {func(_ *Job, k *Task) { k.Image = "-v" }, "image"},
		"no command": {func(_ *Job, k *Task) { k.Driver, k.Image, k.Config = "raw_exec", "", nil },
			"command is required"},
		"env key":    {func(_ *Job, k *Task) { k.Env["A=B"] = "" }, "env"},
		"env NUL":    {func(_ *Job, k *Task) { k.Env["A"] = "\x00" }, "NUL"},
		"port 65536": {func(_ *Job, k *Task) { k.Ports[0].Static = 65536 }, "65536"},
		"port to -1": {func(_ *Job, k *Task) { k.Ports[0].To = -1 }, `"to" must be between 1 and 65535, got -1`},
		"port twice": {func(_ *Job, k *Task) { k.Ports[1].Static = 8081 },
			`static port 8081 is already used by port "admin"`},
		"label twice": {func(_ *Job, k *Task) { k.Ports[1].Label = "admin" }, `port "admin" is defined twice`},
		"memory 0": {func(_ *Job, k *Task) { k.Resources.Memory = 0 },
			"memory must be at least 6 MiB, got 0 MiB"},
		"cpu 0": {func(_ *Job, k *Task) { k.Resources.CPU = 0 },
			"cpu must be at least 0.001 cores, got 0 cores"},
		"disk -1": {func(_ *Job, k *Task) { k.Resources.Disk = -1 },
			"disk must not be negative, got -1 MiB"},
		"restart interval": {func(_ *Job, k *Task) { k.Restart.Interval = 1 },
			"interval must be between 1s and 1 year, got 1ns"},
		"restart mode": {func(_ *Job, k *Task) { k.Restart.Mode = "never" }, "never"},
		"restart for ever": {func(_ *Job, k *Task) { k.Restart.Attempts = 0 },
			"attempts = 0 requires mode = \"fail\": with mode \"delay\", the task would never restart"},
		"restart never fails": {func(_ *Job, k *Task) { k.Restart.Mode = RestartFail },
			`mode = "fail" requires "attempts" (the maximum number of restarts per interval)`},
		"relative work_dir": {func(_ *Job, k *Task) { k.WorkDir = "app" }, "work_dir"},
		"run-time value":    {func(_ *Job, k *Task) { k.Constraints[0].Value = "${node.name}" }, "${node.name}"},
		"migrate none":      {func(_ *Job, k *Task) { k.Migrate.MaxParallel = 0 }, "max_parallel"},
		"migrate health": {func(_ *Job, k *Task) { k.Migrate.MinHealthyTime = -1 },
			"min_healthy_time must be between 0 and 24h, got -1ns"},
		"migrate deadline": {func(_ *Job, k *Task) { k.Migrate.HealthyDeadline = 5 * time.Second },
			"healthy_deadline must be greater than min_healthy_time (5s), got 5s"},
		"migrate never": {func(_ *Job, k *Task) { k.Migrate.HealthyDeadline = -1 },
			"healthy_deadline must be positive and at most 96h, got -1ns"},
		"migrate order": {func(_ *Job, k *Task) { k.Migrate.Order = "first" }, "order"},
		"lost at once": {func(_ *Job, k *Task) { k.Disconnect.LostAfter = 1 },
			"lost_after must be between 1s and 1 year, got 1ns; remove it to replace instances as soon"},
		"lost before": {func(_ *Job, k *Task) { k.Disconnect.LostAfter = -time.Hour },
			"lost_after must be between 1s and 1 year, got -1h; remove it to replace instances as soon"},
		"unknown reconcile": {func(_ *Job, k *Task) {
			k.Disconnect.LostAfter, k.Disconnect.Reconcile = time.Hour,
				"both"
		}, "reconcile \"both\""},
		"lost, not replaced": {func(_ *Job, k *Task) { k.Disconnect.Replace = false },
			"replace requires lost_after: without it, instances are replaced as soon as their node"},
		"lost, reconciled": {func(_ *Job, k *Task) { k.Disconnect.Reconcile = ReconcileLongest },
			"reconcile requires lost_after: otherwise, the replacement is always kept"},
		"one, reconciled": {func(_ *Job, k *Task) {
			k.Disconnect = Disconnect{LostAfter: time.Hour, Reconcile: ReconcileReplacement}
		}, "reconcile is not allowed with replace = false: there is no replacement to reconcile with"},
		"short stop_on_client_after": {func(_ *Job, k *Task) { k.Disconnect.StopOnClientAfter = time.Second },
			"stop_on_client_after must be between 5s and 1 year, got 1s"},
		"long stop_on_client_after": {func(_ *Job, k *Task) {
			k.Disconnect.LostAfter, k.Disconnect.StopOnClientAfter = time.Minute, time.Hour
		}, "stop_on_client_after must be less than lost_after (1m), got 1h: otherwise, an instance"},
		"replace in a system job": {func(j *Job, k *Task) {
			j.Type = JobSystem
			k.Count = 1
			k.Affinities = nil
			k.Spreads = nil
			k.Disconnect = Disconnect{LostAfter: time.Hour, Reconcile: ReconcileOriginal}
		}, "replace is not allowed in a system job: its instances never move to other nodes"},
		"shutdown delay": {func(_ *Job, k *Task) { k.ShutdownDelay = -1 }, "shutdown_delay"},
		"kill timeout":   {func(_ *Job, k *Task) { k.KillTimeout = -1 }, "kill_timeout"},
		"kill signal":    {func(_ *Job, k *Task) { k.KillSignal = "SIGSEGV" }, "SIGSEGV"},
		"regexp": {func(_ *Job, k *Task) { k.Constraints[0] = Constraint{"attr.x", OpRegexp, "a("} },
			"regular expression"},
		"operator":       {func(_ *Job, k *Task) { k.Constraints[0].Operator = "~" }, "operator"},
		"bare attribute": {func(_ *Job, k *Task) { k.Constraints[0].Attribute = "class" }, "meta.class"},
		"node attribute": {func(_ *Job, k *Task) { k.Constraints[0].Attribute = "node.class" }, "node.datacenter"},
		"affinity weight": {func(_ *Job, k *Task) { k.Affinities[0].Weight = 101 },
			"weight must be nonzero and between -100 and 100, got 101"},
		"spread percent": {func(_ *Job, k *Task) { k.Spreads[0].Targets[0].Percent = 61 },
			"target percentages must not add up to more than 100, got 101"},
		"spread target": {func(_ *Job, k *Task) { k.Spreads[0].Targets[1].Value = "n1" }, "twice"},
		"sensitive":     {func(_ *Job, k *Task) { k.Sensitive = []string{"X"} }, "sensitive"},
		"update": {func(_ *Job, k *Task) { k.Update.MinHealthyTime = -1 },
			"min_healthy_time must be between 0 and 24h, got -1ns"},
		"sidecar, bad image": {func(_ *Job, k *Task) { k.Parts[0].Image = "-" }, `sidecar "proxy": invalid image`},
		"sidecar, image": {func(_ *Job, k *Task) { k.Parts[0].Image = "Proxy" },
			`sidecar "proxy": invalid image "Proxy": invalid reference format: repository name`},
		"sidecar, name": {func(_ *Job, k *Task) { k.Parts[0].Name = "Proxy" },
			`sidecar "Proxy": the name must contain only lowercase letters, digits and hyphens, and`},
		"sidecar, timeout": {func(_ *Job, k *Task) { k.Parts[0].Timeout = time.Second },
			"timeout is not allowed in a sidecar, which runs as long as the main container"},
		"sidecar, host name": {func(_ *Job, k *Task) { k.Parts[0].Config = map[string]any{"hostname": "x"} },
			"hostname must be set in the task's config, because sidecars share the main"},
		"sidecar, option": {func(_ *Job, k *Task) { k.Parts[0].Config = map[string]any{"mac_address": true} },
			`sidecar "proxy": config: the docker driver does not support option "mac_address"`},
		"sidecar, volume": {func(_ *Job, k *Task) { k.Parts[0].Volumes = []string{"none"} },
			`volumes: the task does not define volume "none"`},
		"sidecar, memory": {func(_ *Job, k *Task) { k.Parts[0].Resources.Memory = 1 },
			"memory must be at least 6 MiB, got 1 MiB"},
		"sidecar, env": {func(_ *Job, k *Task) { k.Parts[0].Env = map[string]string{"A=B": ""} }, "env"},
		"part twice": {func(_ *Job, k *Task) { k.Parts[1].Name = "proxy" },
			`the task already has a sidecar or hook named "proxy"`},
		"part's kind": {func(_ *Job, k *Task) { k.Parts[1].Kind = "init" },
			`part "tidy": invalid kind "init": must be one of prestart, sidecar, poststop`},
		"poststop's timeout": {func(_ *Job, k *Task) { k.Parts[1].Timeout = 25 * time.Hour },
			"timeout must be between 1s and 24h, got 25h"},
		"parts in raw_exec": {func(_ *Job, k *Task) {
			k.Driver = "raw_exec"
			k.Image = ""
			k.Config = nil
			k.Command = "x"
		}, "sidecar is not supported by the raw_exec driver, which does not run containers"},
		"too many parts": {func(_ *Job, k *Task) { k.Parts = make([]TaskPart, MaxTaskParts+1) },
			"at most 16 sidecar, prestart and poststop blocks are allowed, got 17"},
		"datacenter control": {func(j *Job, _ *Task) { j.Datacenters = []string{"a\n"} }, "datacenter"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			j := validJob()
			c.break_(j, j.Tasks[0])
			err := j.Validate()
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.ContainsAny(err.Error(), "\n\x1b\x00") {
				t.Errorf("got %v, want one line with %q", err, c.want)
			}
			if code := CodeOf(err); code != CodeInvalid {
				t.Errorf("got code %s", code)
			}
		})
	}
}

func TestJSONDefaults(t *testing.T) {
	var absent, zero Task
	if err := json.Unmarshal([]byte(`{"Name":"a"}`), &absent); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(`{"Name":"a","Count":0,"KillTimeout":0}`), &zero); err != nil {
		t.Fatal(err)
	}
	if absent.Count != 1 || absent.KillTimeout != DefaultKillTimeout || absent.Restart != DefaultRestart() ||
		zero.Count != 0 || zero.KillTimeout != 0 {
		t.Errorf("missing keys: %+v, zero values: %+v", absent, zero)
	}
}

func TestSameInstance(t *testing.T) {
	stays := map[string]func(*Task){
		"count":       func(k *Task) { k.Count = 9 },
		"constraints": func(k *Task) { k.Constraints = nil },
		"spread":      func(k *Task) { k.Spreads = nil },
		"restart":     func(k *Task) { k.Restart.Delay = time.Minute },
		"checks":      func(k *Task) { k.Checks[0].RestartAfter = 9 },
		"no checks":   func(k *Task) { k.Checks = nil },
		"update":      func(k *Task) { k.Update.MinHealthyTime = time.Minute },
		"disconnect":  func(k *Task) { k.Disconnect = Disconnect{LostAfter: time.Hour, Reconcile: ReconcileOriginal} },
		"nil config":  func(k *Task) {},
	}
	goes := map[string]func(*Task){
		"image":  func(k *Task) { k.Image = "hello:2" },
		"env":    func(k *Task) { k.Env = map[string]string{"A": "c"} },
		"port":   func(k *Task) { k.Ports = nil },
		"memory": func(k *Task) { k.Resources.Memory++ },
		"config": func(k *Task) { k.Config = map[string]any{"hostname": "i"} },
	}
	for name, change := range stays {
		a, b := validJob(), validJob()
		change(b.Tasks[0])
		if !SameInstance(a.Tasks[0], b.Tasks[0]) {
			t.Errorf("%s: needs a new instance", name)
		}
		if SpecEqual(a, b) != (name == "nil config") {
			t.Errorf("%s: SpecEqual is %v", name, SpecEqual(a, b))
		}
	}
	for name, change := range goes {
		a, b := validJob(), validJob()
		change(b.Tasks[0])
		if SameInstance(a.Tasks[0], b.Tasks[0]) || SpecEqual(a, b) {
			t.Errorf("%s: no new instance needed", name)
		}
	}
	a, b := validJob(), validJob()
	b.Version, b.ModifyIndex, b.Source, b.SubmittedAt = 7, 8, &Source{}, time.Unix(1, 0)
	b.Tasks[0].Meta = map[string]string{}
	b.Datacenters = []string{}
	b.Canonicalize()
	if !SpecEqual(a, b) {
		t.Error("SpecEqual compares fields that the state adds, or distinguishes nil and empty lists")
	}
}

func TestRedacted(t *testing.T) {
	j := validJob()
	r := j.Redacted()
	if r.Tasks[0].Env["TOKEN"] != RedactedValue || r.Tasks[0].Env["A"] != "b" || j.Tasks[0].Env["TOKEN"] != "s3cret" {
		t.Errorf("got %v, original %v", r.Tasks[0].Env, j.Tasks[0].Env)
	}
	j.Tasks[0].Sensitive = nil
	if j.Redacted() != j {
		t.Error("copied a job without secrets")
	}
}

// TestFieldErrorPaths checks the paths in errors, which package jobspec uses to find the line in a task file.
func TestFieldErrorPaths(t *testing.T) {
	for path, break_ := range map[string]func(*Job, *Task){
		`priority`:                         func(j *Job, _ *Task) { j.Priority = 101 },
		`task "web"/count`:                 func(_ *Job, k *Task) { k.Count = -1 },
		`task "web"/port "http"/static`:    func(_ *Job, k *Task) { k.Ports[1].Static = 65536 },
		`task "web"/constraint 1/operator`: func(_ *Job, k *Task) { k.Constraints[0].Operator = "~" },
		`task "web"/constraint 2/value`: func(_ *Job, k *Task) {
			k.Constraints = []Constraint{{"meta.rack", OpEqual, "a"}, {"meta.rack", OpEqual, "b"}}
		},
		`task "web"/config/mac_address`:           func(_ *Job, k *Task) { k.Config["mac_address"] = true },
		`task "web"/check "live"/port`:            func(_ *Job, k *Task) { k.Checks[0].Port = "https" },
		`task "web"/check "ready"/headers/Host`:   func(_ *Job, k *Task) { k.Checks[1].Headers["Host"] = "a\n" },
		`task "web"/update/min_healthy_time`:      func(_ *Job, k *Task) { k.Update.MinHealthyTime = -1 },
		`task "web"/sidecar "proxy"/image`:        func(_ *Job, k *Task) { k.Parts[0].Image = "-v" },
		`task "web"/resources/memory`:             func(_ *Job, k *Task) { k.Resources.Memory = 0 },
		`task "web"/resources/swap`:               func(_ *Job, k *Task) { k.Resources.Swap = -1 },
		`task "web"/spread 1/target "n1"/percent`: func(_ *Job, k *Task) { k.Spreads[0].Targets[0].Percent = -1 },
	} {
		j := validJob()
		break_(j, j.Tasks[0])
		err := j.Validate()
		var f *FieldError
		if !errors.As(err, &f) || strings.Join(f.Path, "/") != path {
			t.Errorf("%v: got path %v, want %s", err, f, path)
			continue
		}
		if want := `job "shop": ` + f.Error(); err.Error() != want {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}
