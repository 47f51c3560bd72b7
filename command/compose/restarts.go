package compose

import (
	"context"
	"reflect"

	"cube/api"
	"cube/jobspec"
	"cube/jobspec/convert"
)

// Restarts returns the tasks that a task file with the project's variables would replace, if the project runs as it is.
// Their values are the same, but the task file may encrypt more of them, or spell a size in another way.
func (p *Project) Restarts(ctx context.Context) (names []string) {
	o := p.options
	o.KeepVariables = false
	o.Warn = nil
	source, err := Load(ctx, o)
	if err != nil {
		return nil // It has just loaded.
	}
	running := source.tasks()
	for i, t := range p.tasks() {
		if i < len(running) && !reflect.DeepEqual(t, running[i]) {
			names = append(names, t.Name)
		}
	}
	return names
}

// tasks returns nil if the project is invalid.
func (p *Project) tasks() (tasks []*api.Task) {
	job, err := convert.Compose(&p.Project, convert.Options{FileName: p.MainFile})
	if err != nil {
		return nil
	}
	sub := api.Submission{Source: string(job.HCL), Variables: job.Variables, Namespace: p.options.Namespace}
	sub.Files, _ = jobspec.ReadFiles(sub, func(name string) (string, error) {
		return p.options.ReadEnv(absolute(p.WorkingDir, name))
	})
	file, err := jobspec.ParseSubmission(sub)
	for i := 0; err == nil && i < len(file.Jobs); i++ {
		tasks = append(tasks, file.Jobs[i].Tasks...)
	}
	return tasks
}
