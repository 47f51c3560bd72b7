package jobspec

import "cube/api"

func readRelease(b *body, t *api.Task) {
	b.singleBlock("release", func(r *body) {
		step := &api.Release{}
		r.hints = map[string]string{
			"image":  "; the release step uses the task's image",
			"volume": "; define it in the task: the release step mounts all of the task's volumes",
		}
		r.hideIn(&step.SensitiveValues, "")
		r.textWith("command", &step.Command, runtimeNames|hideSensitive)
		r.stringList("args", &step.Args, runtimeNames|hideSensitive)
		step.Sensitive = r.readEnv(&step.Env, nil)
		r.positiveDuration("timeout", &step.Timeout, "use the default")
		r.stringList("volumes", &step.Volumes, 0)
		r.singleBlock("resources", func(r *body) {
			step.Resources = new(api.DefaultResources())
			readResources(r, step.Resources)
		})
		t.Release = step
	})
}
