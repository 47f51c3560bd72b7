package jobspec

import (
	"slices"

	"cube/api"
)

// readTask reads and validates a task. It returns nil if there is an error.
func (p *parser) readTask(b *body, j *api.Job, name string, composeDefaults bool) *api.Task {
	t := api.DefaultTask(name)
	b.integer("count", &t.Count, 0, api.MaxTaskInstances)
	// Check this here, because package api can't distinguish an explicit count of 1 from the default.
	if a := b.attr("count"); a != nil && j.Type.EveryNode() && t.Count == 1 {
		p.addf(a.Expr.Range(), "count is not allowed in a %s job, which runs one instance on every node", j.Type)
	}
	b.integer("parallel", &t.Parallel, 1, api.MaxArray)
	b.text("driver", &t.Driver)
	b.textWith("image", &t.Image, runtimeNames)
	b.text("pull", &t.Pull)
	p.readBuild(b, j, t)
	b.hideIn(&t.SensitiveValues, "")
	b.textWith("command", &t.Command, runtimeNames|hideSensitive)
	b.stringList("args", &t.Args, runtimeNames|hideSensitive)
	t.Sensitive = b.readEnv(&t.Env, func(f api.EnvFile) {
		f.Task = name
		p.envFiles[j] = append(p.envFiles[j], f)
	})
	b.textWith("user", &t.User, runtimeNames)
	b.textWith("work_dir", &t.WorkDir, runtimeNames)
	b.boolean("metadata", &t.Metadata)
	if b.attr("database") != nil {
		t.Database = new(bool)
		b.boolean("database", t.Database)
	}
	drain := api.DefaultDrain
	b.duration("drain", &drain)
	t.Drain = &drain
	b.duration("shutdown_delay", &t.ShutdownDelay)
	b.positiveDuration("max_run_duration", &t.MaxRunDuration, "run without a time limit")
	b.duration("kill_timeout", &t.KillTimeout)
	b.text("kill_signal", &t.KillSignal)
	b.stringMap("meta", &t.Meta, 0)
	p.readPorts(b, t)
	b.boolean("stable_address", &t.StableAddress)
	readRoutes(b, t)
	readExposes(b, t)
	readTaskNetworks(b, t)
	t.Resources = api.DefaultResources()
	b.singleBlock("resources", func(r *body) {
		readResources(r, &t.Resources)
		p.readDevices(r, t)
	})
	readRestart(b, t, j)
	readEphemeralDisks(b, t)
	p.readVolumes(b, t)
	b.singleBlock("dispatch_payload", func(r *body) {
		t.DispatchPayload = &api.DispatchPayload{}
		r.text("file", &t.DispatchPayload.File)
	})
	b.singleBlock("api", func(r *body) {
		t.API = &api.TaskAPI{}
		r.text("role", (*string)(&t.API.Role))
	})
	t.Templates = p.readTemplates(b, t)
	readArtifacts(b, t)
	p.readParts(b, t)
	readRelease(b, t)
	p.readReschedule(b, t, j.Type)
	p.readChecks(b, t)
	readMigrate(b, t)
	p.readScale(b, t)
	b.singleBlock("disconnect", func(r *body) { p.readDisconnect(r, t, j.Type) })
	b.singleBlock("update", func(r *body) { readUpdate(r, &t.Update) })
	p.readPlacement(b, t)
	b.each("depends_on", 1, func(r *body) {
		d := api.Dependency{Task: r.block.Labels[0]}
		r.text("condition", &d.Condition)
		r.positiveDuration("timeout", &d.Timeout, "wait indefinitely")
		r.boolean("restart", &d.Restart)
		required := true
		r.boolean("required", &required)
		d.Optional = !required
		t.DependsOn = append(t.DependsOn, d)
	})
	b.singleBlock("config", func(c *body) { readConfig(c, t, &t.SensitiveValues) })
	b.finish()
	if b.hasErrors() {
		return nil
	}
	if composeDefaults {
		useComposeDefaults(b.block, j, t)
	}
	if err := checkTask(t, j.Type); err != nil {
		b.reportError(err, 1)
		return nil
	}
	return t
}

// checkTask validates a task in isolation, so that errors in several tasks can be reported at once. Rules that involve
// the rest of the job are checked later.
func checkTask(t *api.Task, kind api.JobType) error {
	c := *t
	j := &api.Job{Name: "x", Type: kind, Priority: api.DefaultPriority, Tasks: []*api.Task{&c}}
	// Work on copies of the lists, so that Canonicalize doesn't change t.
	c.Ports = slices.Clone(t.Ports)
	c.Sensitive = slices.Clone(t.Sensitive)
	c.Devices = slices.Clone(t.Devices)
	c.Volumes = slices.Clone(t.Volumes)
	c.Parts = slices.Clone(t.Parts)
	c.Checks = slices.Clone(t.Checks)
	c.Constraints = slices.Clone(t.Constraints)
	c.Affinities = slices.Clone(t.Affinities)
	c.Spreads = slices.Clone(t.Spreads)
	c.Routes = slices.Clone(t.Routes)
	c.Exposes = slices.Clone(t.Exposes)
	c.DependsOn = nil
	c.DispatchPayload = nil
	if !kind.Completes() && !kind.EveryNode() {
		j.Type = api.JobService // Treat an invalid job type as a service for now. validateJob reports the error later.
	}
	j.Canonicalize()
	return j.ValidateTasks()
}
