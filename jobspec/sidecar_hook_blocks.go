package jobspec

import (
	"slices"

	"cube/api"
)

// readParts reads the task's sidecars and hooks. It must be called after the driver and volumes have been read.
func (p *parser) readParts(b *body, t *api.Task) {
	taskValid := !b.hasErrors()
	for _, kind := range api.PartKinds() {
		b.each(string(kind), 1, func(r *body) {
			part := api.DefaultPart(kind, r.block.Labels[0])
			r.title = "a " + string(kind)
			r.hints = partHints(kind)
			r.textWith("image", &part.Image, runtimeNames)
			r.hideIn(&part.SensitiveValues, "")
			r.textWith("command", &part.Command, runtimeNames|hideSensitive)
			r.stringList("args", &part.Args, runtimeNames|hideSensitive)
			part.Sensitive = r.readEnv(&part.Env, nil)
			r.textWith("user", &part.User, runtimeNames)
			r.textWith("work_dir", &part.WorkDir, runtimeNames)
			r.stringList("volumes", &part.Volumes, 0)
			part.Templates = p.readTemplates(r, part.AsTask(t))
			if kind != api.KindSidecar {
				r.positiveDuration("timeout", &part.Timeout, "use the default")
			}
			part.Resources = api.DefaultResources()
			r.singleBlock("resources", func(r *body) { readResources(r, &part.Resources) })
			stub := api.DefaultTask("x")
			stub.Driver = t.Driver
			r.singleBlock("config", func(c *body) { readConfig(c, stub, &part.SensitiveValues) })
			part.Config = stub.Config
			r.finish()
			if taskValid && !r.hasErrors() {
				stub.Image = "x"
				stub.Command = "x"
				stub.Config = nil
				if api.TraitsOf(t.Driver).Program {
					stub.Image = ""
				}
				stub.Volumes, stub.Parts = slices.Clone(t.Volumes), []api.TaskPart{part}
				if err := checkTask(stub, api.JobService); err != nil {
					r.reportError(err, 2)
				}
			}
			t.Parts = append(t.Parts, part)
		})
	}
}

// partHints returns hints for task keys that work differently in sidecars and hooks.
func partHints(kind api.PartKind) map[string]string {
	hints := map[string]string{
		"port":   "; define it in the task: all of its containers share one network",
		"volume": "; define it in the task and list its name here: volumes = [\"name\"]",
		"device": "; only the main container can have devices",
	}
	switch kind {
	case api.KindSidecar:
		hints["timeout"] = "; a sidecar runs as long as the main container"
	case api.KindPoststop:
		hints["restart"] = "; a poststop hook runs only once"
	}
	return hints
}
