package api

import (
	"context"
	"fmt"
	"strconv"
)

// MaxTags is the maximum number of tags per job. Tagged versions are always kept.
const MaxTags = 10

// Special names that can be used in place of a version number or tag.
const (
	VersionCurrent  = "current"  // the current version
	VersionPrevious = "previous" // the most recent earlier version with a different spec
)

// Revision is one version in a job's history.
type Revision struct {
	Job  *Job  // sensitive values are redacted; never nil
	Diff *Diff `json:",omitempty"` // changes since the previous retained version; nil if there is none
	// ImageRemoved means that an image or artifact has made room for newer ones, so a revert would be refused.
	ImageRemoved bool `json:",omitempty"`
}

// TagRequest adds or removes a tag on a job version.
type TagRequest struct {
	Version string `json:",omitempty"` // number, tag, VersionCurrent or VersionPrevious; empty if Remove is set
	Tag     string // required
	Remove  bool   `json:",omitempty"`
}

// History is the API for job version history and related operations.
type History interface {
	JobHistory(ctx context.Context, name string, q Query) ([]*Revision, ReadMeta, error)
	TagVersion(ctx context.Context, name string, r TagRequest, w WriteMeta) (*Job, error)
	PlanRevert(ctx context.Context, name string, r RevertRequest) (*RevertPlan, error)
	RevertJob(ctx context.Context, name string, r RevertRequest, w WriteMeta) (*Registered, error)
	ScaleJob(ctx context.Context, name string, r ScaleRequest, w WriteMeta) (*Registered, error)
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

// SpecEqual reports whether two jobs have the same specification, ignoring the source text and server-populated fields.
// It also ignores the counts of autoscaled tasks. Registering an unchanged job does not create a new version.
func SpecEqual(a, b *Job) bool { return sameJSON(a.spec(), b.KeepCounts(a).spec()) }

// spec returns a copy of the job with only the fields that users set.
func (j *Job) spec() *Job {
	return &Job{
		Name: j.Name, Type: j.Type, Datacenters: j.Datacenters, Priority: j.Priority, Meta: j.Meta,
		Scheduler: j.Scheduler, Together: j.Together, AutoVolumes: j.AutoVolumes,
		Periodic: j.Periodic, Parameterized: j.Parameterized, Failover: j.Failover, Tasks: j.Tasks,
	}
}
