package api

import (
	"fmt"
	"iter"
	"maps"
	"slices"
)

// Inputs holds the settings of a task, sidecar or hook that can contain secrets or sensitive values.
// See Task for the fields.
type Inputs struct {
	Env       map[string]string
	Sensitive []string
	Secrets   SecretVersions
	Templates []Template

	SensitiveValues SensitiveValues
	SecretFiles     []SecretFile // only for the main container
}

// Inputs returns the inputs of the main container. The maps and slices are shared with the task.
func (t *Task) Inputs() Inputs {
	return Inputs{t.Env, t.Sensitive, t.Secrets, t.Templates, t.SensitiveValues, t.SecretFiles}
}

func (p *TaskPart) inputs() Inputs {
	return Inputs{p.Env, p.Sensitive, p.Secrets, p.Templates, p.SensitiveValues, nil}
}

// AllInputs yields the inputs of the main container under the name "", followed by those of the sidecars and hooks,
// and finally those of the release step under the name ReleaseInputs.
func (t *Task) AllInputs() iter.Seq2[string, Inputs] {
	return func(yield func(string, Inputs) bool) {
		more := yield("", t.Inputs())
		for i := 0; more && i < len(t.Parts); i++ {
			more = yield(t.Parts[i].Name, t.Parts[i].inputs())
		}
		if more && t.Release != nil {
			yield(ReleaseInputs, t.Release.inputs())
		}
	}
}

// Confidential reports whether the inputs contain secrets or sensitive values.
func (in Inputs) Confidential() bool {
	return len(in.Sensitive)+len(in.Secrets)+len(in.SensitiveValues)+len(in.SecretFiles) > 0 ||
		slices.ContainsFunc(in.Templates, func(t Template) bool { return t.Sensitive || len(t.Secrets) > 0 })
}

// Confidential reports whether any of the task's containers uses secrets, sensitive values or a token.
func (t *Task) Confidential() bool {
	return t.API != nil || t.Inputs().Confidential() || t.Release.inputs().Confidential() ||
		slices.ContainsFunc(t.Parts, func(p TaskPart) bool { return p.inputs().Confidential() })
}

// AllSecrets returns the secrets used by the environment and the templates.
func (in Inputs) AllSecrets() SecretVersions {
	if len(in.Templates) == 0 {
		return in.Secrets
	}
	all := SecretVersions{}
	maps.Copy(all, in.Secrets)
	for i := range in.Templates {
		maps.Copy(all, in.Templates[i].Secrets)
	}
	return all
}

func (in Inputs) clone() Inputs {
	out := Inputs{
		Env:             maps.Clone(in.Env),
		Sensitive:       in.Sensitive,
		Secrets:         maps.Clone(in.Secrets),
		Templates:       slices.Clone(in.Templates),
		SensitiveValues: maps.Clone(in.SensitiveValues),
		SecretFiles:     slices.Clone(in.SecretFiles),
	}
	for i := range out.Templates {
		out.Templates[i].Secrets = maps.Clone(out.Templates[i].Secrets)
	}
	return out
}

// editInputs copies the job and calls edit on the inputs of each confidential task in the copy. If there are no such
// tasks, it returns j itself.
func (j *Job) editInputs(edit func(task, part string, in Inputs)) *Job {
	if !slices.ContainsFunc(j.Tasks, (*Task).Confidential) {
		return j
	}
	out := *j
	out.Tasks = slices.Clone(j.Tasks)
	for i, old := range j.Tasks {
		if !old.Confidential() {
			continue
		}
		t := *old
		in := t.Inputs().clone()
		edit(t.Name, "", in)
		t.Env, t.Secrets, t.Templates = in.Env, in.Secrets, in.Templates
		t.SensitiveValues = in.SensitiveValues
		t.SecretFiles = in.SecretFiles
		t.Parts = slices.Clone(t.Parts)
		for n := range t.Parts {
			p := &t.Parts[n]
			in := p.inputs().clone()
			edit(t.Name, p.Name, in)
			p.SensitiveValues = in.SensitiveValues
			p.Env, p.Secrets, p.Templates = in.Env, in.Secrets, in.Templates
		}
		if t.Release != nil {
			// These variables end up in the main container of a one-off job, so they count as the main container's.
			r, in := *t.Release, t.Release.inputs().clone()
			edit(t.Name, "", in)
			r.Env, r.Secrets = in.Env, in.Secrets
			r.SensitiveValues = in.SensitiveValues
			t.Release = &r
		}
		out.Tasks[i] = &t
	}
	return &out
}

// checkInputs applies a check to each environment variable and template of the main container.
func (t *Task) checkInputs(check func(key, text string, sensitive bool) error) error {
	for _, key := range sortedKeys(t.Env) {
		if err := check(key, t.Env[key], slices.Contains(t.Sensitive, key)); err != nil {
			return inBlock("env", err)
		}
	}
	for _, f := range t.Templates {
		if err := check("data", f.Data, f.Sensitive); err != nil {
			return inBlock(fmt.Sprintf("template %.80q", f.Destination), err)
		}
	}
	return nil
}
