package api

import "maps"

// Build is a task's build block. The CLI builds the image and passes the result in Submission.Built. Servers never
// build anything.
type Build struct {
	Task       string
	Context    string            // a directory, relative to the task file
	Dockerfile string            // relative to Context
	Target     string            `json:",omitempty"`
	Platform   string            `json:",omitempty"` // such as linux/amd64; defaults to the local engine's platform
	Args       map[string]string `json:",omitempty"`
}

// Equal reports whether b and o have the same settings.
func (b Build) Equal(o Build) bool {
	return b.Task == o.Task && b.Context == o.Context && b.Dockerfile == o.Dockerfile && b.Target == o.Target &&
		b.Platform == o.Platform && maps.Equal(b.Args, o.Args)
}

// Builds returns the build blocks of the job's task file.
func (j *Job) Builds() []Build {
	if j == nil || j.Source == nil {
		return nil
	}
	return j.Source.Builds
}

// BuiltImage is the result of a build block.
type BuiltImage struct {
	Job, Task    string
	Digest       string
	Architecture string
}
