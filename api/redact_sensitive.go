package api

import "slices"

// RedactedValue is the placeholder shown for sensitive values.
const RedactedValue = "<sensitive>"

// Redacted returns a copy of the job with sensitive environment variables redacted. If there is nothing to redact, it
// returns j itself.
func (j *Job) Redacted() *Job {
	var out *Job
	for i, t := range j.Tasks {
		secret := func(p TaskPart) bool { return len(p.Sensitive) > 0 }
		if len(t.Sensitive) == 0 && !slices.ContainsFunc(t.Parts, secret) {
			continue
		}
		if out == nil {
			c := *j
			c.Tasks = append([]*Task(nil), j.Tasks...)
			out = &c
		}
		tc := *t
		tc.Env = redactedEnv(t.Env, t.Sensitive)
		tc.Parts = slices.Clone(t.Parts)
		for n := range tc.Parts {
			tc.Parts[n].Env = redactedEnv(tc.Parts[n].Env, tc.Parts[n].Sensitive)
		}
		out.Tasks[i] = &tc
	}
	if out == nil {
		return j
	}
	return out
}

// redactedEnv returns env with sensitive values replaced.
func redactedEnv(env map[string]string, sensitive []string) map[string]string {
	if len(sensitive) == 0 {
		return env
	}
	out := make(map[string]string, len(env))
	for k, v := range env {
		out[k] = v
	}
	for _, k := range sensitive {
		if _, ok := out[k]; ok {
			out[k] = RedactedValue
		}
	}
	return out
}
