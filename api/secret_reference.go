package api

import (
	"cmp"
	"fmt"
	"strings"
)

// maxSecretReferences limits how much memory a node needs to render one container's environment and templates.
const maxSecretReferences = 256

// SecretReference is a ${secret("name")} placeholder in an environment variable or template.
type SecretReference struct {
	Name string // unqualified, because a job can only use secrets in its own namespace
	// JSON is set if the placeholder has passed through jsonencode, which escapes its quotes. In that case, the
	// secret's value must also be escaped.
	JSON bool
}

// SecretPlaceholder returns the placeholder for a secret, which is resolved when an instance starts.
func SecretPlaceholder(name string) string { return `${secret("` + name + `")}` }

// ParseSecretReference parses the text between the braces of a placeholder. It does not validate the secret's name.
func ParseSecretReference(text string) (SecretReference, bool) {
	for _, quote := range []string{`"`, `\"`} {
		if rest, ok := strings.CutPrefix(text, "secret("+quote); ok {
			name, ok := strings.CutSuffix(rest, quote+")")
			return SecretReference{Name: name, JSON: quote != `"`}, ok
		}
	}
	return SecretReference{}, false
}

// CheckSecretReference validates a secret name referenced by a task.
func CheckSecretReference(name string) error {
	if strings.Contains(name, ":") {
		return fmt.Errorf("a job can only use secrets from its own namespace, so remove the namespace from %.80q", name)
	}
	return checkBareSecretName(name)
}

// secretsIn returns the names of the secrets that the text refers to, including duplicates.
func secretsIn(text string) (names []string) {
	Interpolate(text, func(name string) (string, bool) {
		if ref, ok := ParseSecretReference(name); ok {
			names = append(names, ref.Name)
		}
		return "", true
	})
	return names
}

// checkNoSecrets rejects secrets in a field other than env and templates, such as command or args. Every user on the
// node can see a process's arguments.
func checkNoSecrets(key, text string) error {
	if len(secretsIn(text)) > 0 {
		return errorAt(key, "%s: secrets are only allowed in env and templates, where other users can't see them", key)
	}
	return nil
}

// SecretVersions maps the names of secrets to the versions that a job uses. Canonicalize derives the names from the
// placeholders, and the servers fill in the versions when the job is registered.
type SecretVersions map[string]uint64

func unpinnedSecrets(texts ...string) (out SecretVersions) {
	for _, text := range texts {
		for _, name := range secretsIn(text) {
			if out == nil {
				out = SecretVersions{}
			}
			out[name] = 0
		}
	}
	return out
}

// SecretName returns the full name of a secret that the job refers to.
func (j *Job) SecretName(name string) string {
	return j.RootNamespace().Qualify(name)
}

// SecretVersions returns the secrets that the job uses, by full name. All of its tasks use the same versions.
func (j *Job) SecretVersions() (out SecretVersions) {
	for _, t := range j.Tasks {
		for _, in := range t.AllInputs() {
			for name, version := range in.AllSecrets() {
				if out == nil {
					out = SecretVersions{}
				}
				out[j.SecretName(name)] = version
			}
		}
	}
	return out
}

// WithSecretVersions returns the job with its secrets pinned to the given versions, which are keyed by full name.
func (j *Job) WithSecretVersions(versions SecretVersions) *Job {
	pin := func(secrets SecretVersions) {
		for _, name := range sortedKeys(secrets) {
			secrets[name] = versions[j.SecretName(name)]
		}
	}
	return j.editInputs(func(_, _ string, in Inputs) {
		pin(in.Secrets)
		for i := range in.Templates {
			pin(in.Templates[i].Secrets)
		}
	})
}

// SameExceptSecrets reports whether two jobs are equal apart from the versions of their secrets.
func SameExceptSecrets(a, b *Job) bool {
	return SpecEqual(a.WithSecretVersions(nil), b.WithSecretVersions(nil))
}

func (t *Task) validateSecretReferences() error {
	total := 0
	check := func(key, text string, sensitive bool) error {
		if strings.Contains(text, `${secret(\\`) {
			return errorAt(key, "%s: a secret cannot be passed to jsonencode more than once", key)
		}
		for _, name := range secretsIn(text) {
			total++
			err := CheckSecretReference(name)
			if err != nil && sensitive {
				return errorAt(key, "%s: the sensitive value contains an invalid reference to a secret", key)
			}
			if err != nil {
				return errorAt(key, "%s: %w", key, err)
			}
		}
		return nil
	}
	if err := t.checkInputs(check); err != nil {
		return err
	}
	if total > maxSecretReferences {
		return tooMany("", "references to secrets", maxSecretReferences, total)
	}
	return nil
}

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
		for _, field := range sortedKeys(in.SensitiveValues) {
			in.SensitiveValues[field] = replace(container+" field "+field, in.SensitiveValues[field])
		}
		for i := range in.Templates {
			if t := &in.Templates[i]; t.Sensitive {
				t.Data = replace(container+" template "+t.Destination, t.Data)
			}
		}
		for i, f := range in.SecretFiles {
			in.SecretFiles[i].Data = replace(container+" file "+f.Name, f.Data)
		}
	})
}
