package api

import "cmp"

// RedactedValue is the placeholder shown for sensitive values.
const RedactedValue = "<sensitive>"

// Redacted returns the job with its sensitive values redacted. The result may be j itself.
func (j *Job) Redacted() *Job {
	return j.ReplaceSensitive(func(_, _ string) string { return RedactedValue })
}

// ReplaceSensitive returns the job with each sensitive value replaced. The result may be j itself, but j is never
// modified. Each value is identified by a location, such as "web/web env TOKEN". Locations are stable across a job's
// versions and its child jobs.
func (j *Job) ReplaceSensitive(replace func(location, value string) string) *Job {
	return j.editInputs(func(task, part string, in Inputs) {
		container := cmp.Or(j.Parent, j.Name) + "/" + task
		if part != "" {
			container += "/" + part
		}
		for _, key := range in.Sensitive {
			if value, ok := in.Env[key]; ok {
				in.Env[key] = replace(container+" env "+key, value)
			}
		}
		for i := range in.Templates {
			if t := &in.Templates[i]; t.Sensitive {
				t.Data = replace(container+" template "+t.Destination, t.Data)
			}
		}
	})
}
