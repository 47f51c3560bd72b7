package api

import (
	"maps"
	"slices"
)

// Build is a task's build block. The CLI builds the image and passes the result in Submission.Built. Servers never
// build anything.
type Build struct {
	Task       string
	Context    string            // a directory, relative to the task file
	Dockerfile string            // relative to Context
	Target     string            `json:",omitempty"`
	Platform   string            `json:",omitempty"` // such as linux/amd64; defaults to one that the nodes can run
	Args       map[string]string `json:",omitempty"`
	Secrets    []BuildSecret     `json:",omitempty"`
	SSH        bool              `json:",omitempty"` // the build may use the user's SSH agent
	Pull       bool              `json:",omitempty"` // look for newer base images
	NoCache    bool              `json:",omitempty"` // run every step again

	// SensitiveArgs has the values for which Args holds RedactedValue. Only the CLI needs them, so they aren't stored.
	SensitiveArgs SensitiveValues `json:"-"`
}

// BuildSecret says where the CLI finds the value for a Dockerfile's RUN --mount=type=secret. Either Env or File is set.
type BuildSecret struct {
	ID   string
	Env  string `json:",omitempty"` // a name in .env, or in the environment after CUBE_VAR_
	File string `json:",omitempty"` // relative to the task file
}

// Equal reports whether b and o have the same settings.
func (b Build) Equal(o Build) bool {
	return b.Task == o.Task && b.Context == o.Context && b.Dockerfile == o.Dockerfile && b.Target == o.Target &&
		b.Platform == o.Platform && maps.Equal(b.Args, o.Args) && slices.Equal(b.Secrets, o.Secrets) &&
		b.SSH == o.SSH && b.Pull == o.Pull && b.NoCache == o.NoCache
}

// Builds returns the build blocks of the job's task file.
func (j *Job) Builds() []Build {
	if j == nil || j.Source == nil {
		return nil
	}
	return j.Source.Builds
}

// BuiltImage is the result of a build block, or a packed local artifact or seed.
type BuiltImage struct {
	Job, Task    string
	Artifact     string `json:",omitempty"` // the artifact's name; "" for a build block
	Digest       string
	Architecture string
	Volumes      []string     `json:",omitempty"` // the image's VOLUMEs, for a plan
	Ports        []string     `json:",omitempty"` // the ports that it EXPOSEs, likewise
	Seed         string       `json:",omitempty"` // for a seed, in place of Task: the volume's name without its owner
	File         string       `json:",omitempty"` // see Seed.File
	SecretFiles  []SecretFile `json:",omitempty"`
	Use          SeedUse      `json:",omitempty"` // see Seed.Use
	Base         string       `json:",omitempty"` // the Digest of SeedStatus.Current
}
