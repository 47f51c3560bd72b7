package wording

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
)

// BuiltFrom names the commit that a task's image was built from, such as "commit 1a2b3c4". It returns "" if the job
// doesn't build the image, or no commit is known.
func BuiltFrom(j *api.Job, task string) string {
	c := j.Commit()
	if c == nil || !slices.ContainsFunc(j.Source.Builds, func(b api.Build) bool { return b.Task == task }) {
		return ""
	}
	if j.Source.HCL == "" && j.IsDatabase(task) {
		return "" // A revert has mixed two versions, and the database has kept its image from another commit.
	}
	if c.Dirty {
		return fmt.Sprintf("commit %.7s with uncommitted changes", c.Hash)
	}
	return fmt.Sprintf("commit %.7s", c.Hash)
}

// TaskRuns says what a task runs. It only has a digest if nothing else tells the image from its other builds.
func TaskRuns(j *api.Job, t *api.Task) string {
	if commit := BuiltFrom(j, t.Name); commit != "" {
		return commit
	}
	name, _, _ := strings.Cut(t.Image, "@")
	hasTag := strings.Contains(name[strings.LastIndex(name, "/")+1:], ":")
	switch {
	case t.Image == "":
		return t.Command
	case hasTag:
		return name
	}
	return api.ShortImage(t.Image)
}
