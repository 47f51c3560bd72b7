package api

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Limits on a job's history.
const (
	KeptVersions = 10 // number of versions that are always kept, including the current one
	MaxTags      = 10 // maximum number of tags per job; tagged versions are always kept
)

// Names that select a version, in addition to numbers and tags.
const (
	VersionCurrent  = "current"  // the current version
	VersionPrevious = "previous" // the newest older version with different content
)

// Scaling records a change of a task's count. It does not create a new version, because the instances stay the same.
type Scaling struct {
	At   time.Time // by the leader's clock
	By   string
	What Reason // the task, its old count and its new count
}

// Revision is one version in a job's history.
type Revision struct {
	Job  *Job  // with sensitive values redacted
	Diff *Diff `json:",omitempty"` // changes since the previous kept version; nil if there is none
}

// TagRequest adds a tag to a version or removes it.
type TagRequest struct {
	Version string `json:",omitempty"` // number, tag, VersionCurrent or VersionPrevious; empty if Remove is set
	Tag     string
	Remove  bool `json:",omitempty"`
}

// RevertRequest reverts a job to the content of an older version.
type RevertRequest struct {
	// To is a version as in TagRequest.Version. If it is empty, the job returns to its latest stable version whose
	// content differs from the current one.
	To string `json:",omitempty"`
	// CheckIndex, if set, must equal the job's modify index. Otherwise nothing is written and the error is
	// CodeConflict.
	CheckIndex *uint64 `json:",omitempty"`
}

// ScaleRequest changes the number of instances of a task.
type ScaleRequest struct {
	Task       string `json:",omitempty"` // optional if the job has only one task
	Count      int
	CheckIndex *uint64 `json:",omitempty"` // see RevertRequest.CheckIndex
}

// CheckScale returns the index of the task to scale, or an error if it cannot be scaled. task can be "" if the job has
// only one task.
func (j *Job) CheckScale(task string, count int) (int, error) {
	var names []string
	for _, t := range j.Tasks {
		names = append(names, t.Name)
	}
	index := slices.Index(names, task)
	switch {
	case count < 0 || count > MaxTaskInstances:
		return 0, Errorf(CodeInvalid, "%w", outOfRange("count", 0, MaxTaskInstances, count))
	case j.Stopped:
		return 0, Errorf(CodeConflict, "job %.80q is stopped: start it with 'cube task run' first", j.Name)
	case j.Type.EveryNode():
		return 0, Errorf(CodeInvalid, "job %.80q cannot be scaled: a %s job runs one instance on every node", j.Name,
			j.Type)
	case task == "" && len(names) == 1:
		return 0, nil
	case task == "":
		return 0, Errorf(CodeInvalid,
			"job %.80q has %d tasks: specify a task, such as %s/%s", j.Name, len(names), j.Name, names[0])
	case index < 0:
		return 0, Errorf(CodeNotFound, "job %.80q has no task %.80q. Available: %s", j.Name, task, strings.Join(names,
			", "))
	}
	return index, nil
}

// History is the API for a job's versions and the operations based on them.
type History interface {
	// JobHistory returns the retained versions of a job, newest first, with the changes in each version.
	JobHistory(ctx context.Context, name string, q Query) ([]*Revision, ReadMeta, error)
	// TagVersion tags a version, which protects it from garbage collection. If another version has the tag, the tag
	// moves to the new one. If Remove is set, TagVersion removes the tag instead. It returns the changed version.
	TagVersion(ctx context.Context, name string, r TagRequest, w WriteMeta) (*Job, error)
	// RevertJob registers the content of an older version as a new version. If the job is stopped, it starts again.
	RevertJob(ctx context.Context, name string, r RevertRequest, w WriteMeta) (*Registered, error)
	// ScaleJob changes the count of a task. The remaining instances are not affected.
	ScaleJob(ctx context.Context, name string, r ScaleRequest, w WriteMeta) (*Registered, error)
	// RestartJob replaces instances with new ones that have the same content. It deploys a new version, so the tasks'
	// update blocks apply. It returns CodeConflict while another deployment is in progress.
	RestartJob(ctx context.Context, name string, r RestartRequest, w WriteMeta) (*Registered, error)
}

// CheckTag validates a version tag. Callers should prefix the error with the tag.
func CheckTag(tag string) error {
	if err := CheckName(tag); err != nil {
		return err
	}
	if _, err := strconv.ParseUint(tag, 10, 64); err == nil {
		return fmt.Errorf("must not be numeric, to avoid confusion with version numbers")
	}
	if tag == VersionCurrent || tag == VersionPrevious {
		return fmt.Errorf("is a reserved word")
	}
	return nil
}
