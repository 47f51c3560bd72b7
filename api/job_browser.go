package api

import (
	"context"
	"time"
)

// JobBrowser is the API for displaying jobs in a UI. Unlike the Jobs API, it returns display-ready text, and its
// responses stay small no matter how many jobs, instances and nodes there are. All methods support blocking queries.
// Lists are paged with Query.Offset and Query.Limit, which defaults to DefaultPageSize.
type JobBrowser interface {
	JobSummaries(ctx context.Context, f JobFilter, q Query) (*JobPage, ReadMeta, error)
	JobOverview(ctx context.Context, name string, q Query) (*JobOverview, ReadMeta, error)
	JobInstances(ctx context.Context, name string, f InstanceFilter, q Query) (*InstancePage, ReadMeta, error)
	JobLanes(ctx context.Context, name string, f InstanceFilter, q Query) (*LanePage, ReadMeta, error)
	JobPlacement(ctx context.Context, name string, f InstanceFilter, q Query) (*PlacementReport, ReadMeta, error)
	JobChanges(ctx context.Context, name string, q Query) (*ChangePage, ReadMeta, error)
}

// Sort orders. Ties are broken by name.
const (
	SortStatus    = "status" // worst first; the default
	SortName      = "name"
	SortSubmitted = "submitted" // newest first; only for jobs
)

// FilterProblems is a value for JobFilter.Status that selects all jobs that need attention.
const FilterProblems = "problems"

// JobFilter selects and sorts jobs. Empty fields match everything.
type JobFilter struct {
	Namespace string // empty selects all namespaces
	Status    string // a job status or FilterProblems
	Search    string // case-insensitive substring of the name
	// Parent selects the children of the named job. If it is empty, child jobs are omitted, because there can be tens
	// of thousands of them.
	Parent string
	Sort   string // SortStatus, SortName or SortSubmitted
}

// JobPage is a page of the job list.
type JobPage struct {
	Jobs  []JobRow // never nil
	Total int      // number of jobs that match the filter
	// Statuses counts the jobs by status, and is never nil. Problems counts those that need attention: they have a
	// Problem or a FailedUpdate. Both ignore JobFilter.Status.
	Statuses map[string]int
	Problems int
	// Namespaces lists the namespaces that have jobs, in order. It ignores the filter.
	Namespaces []string `json:",omitempty"`
}

// JobRow is a job in a JobPage.
type JobRow struct {
	JobSummary
	// Problem is the first of the cluster's problems that concerns the job, without its hint. It is only set in a
	// JobPage. StatusReader.Problems returns all of them.
	Problem *Problem    `json:",omitempty"`
	NextRun time.Time   `json:",omitzero"`  // only set for periodic jobs
	LastRun *JobSummary `json:",omitempty"` // most recent child job
	Run     *Run        `json:",omitempty"` // only set if a periodic or parameterized job has launched this one
	// Addresses has at most one entry, except in a JobOverview.
	Addresses []JobAddress `json:",omitempty"`
}

// JobOverview is the status of a job without its instances.
type JobOverview struct {
	JobRow
	SubmittedBy   string          `json:",omitempty"`
	Origin        string          `json:",omitempty"` // file name, or how the version was derived from another one
	Commit        *Commit         `json:",omitempty"` // what the version was submitted from, if known
	Tasks         []TaskOverview  // sorted by name; includes removed tasks that still have instances; never nil
	Deployment    *DeploymentView `json:",omitempty"` // deployment of the current version
	RevertTo      uint64          `json:",omitempty"` // version to revert to by default, if any
	Periodic      *Periodic       `json:",omitempty"`
	Parameterized *Parameterized  `json:",omitempty"`
	Warnings      []Problem       `json:",omitempty"` // warnings about lost secrets, skipped launches, etc.
	Refusals      []RefusalView   `json:",omitempty"` // see JobStatus.Refusals
	Standbys      []StandbyStatus `json:",omitempty"` // see JobStatus.Standbys
}

// MaxShownSlots is the maximum number of slots that a JobOverview lists individually. Larger jobs only report counts.
const MaxShownSlots = 200

// TaskOverview summarizes the slots of a task.
type TaskOverview struct {
	Name    string
	Count   int                   // the task's count; 0 if it runs on every node or was removed
	Runs    string                `json:",omitempty"` // the image or the command
	Label   string                `json:",omitempty"` // Runs for people, such as "commit 1a2b3c4" or "postgres:17"
	Removed bool                  `json:",omitempty"`
	States  map[InstanceState]int // slot counts, keyed by the state of each slot's current instance; never nil
	Slots   []SlotState           `json:",omitempty"` // see MaxShownSlots
}

// SlotState is the state of a slot's current instance.
type SlotState struct {
	Slot  int // the number in web[2]
	State InstanceState
}

// JobAddress is an address at which a job can be reached.
type JobAddress struct {
	Name    string // the route's pattern or the exposed port
	URL     string `json:",omitempty"` // see RouteView.URL
	Problem string `json:",omitempty"`
}

// InstanceFilter selects and sorts the instances of a job. Empty fields match everything.
type InstanceFilter struct {
	Task  string        // name of one of the job's tasks
	Slot  *int          // the number in web[2]
	State InstanceState // empty selects all states
	Node  string        // substring of the node name; an exact match selects only that node
	Sort  string        // SortStatus or SortName
}

// InstancePage is a page of a job's instances. While an instance is being replaced, its slot appears twice.
type InstancePage struct {
	Instances []Instance            // never nil
	Total     int                   // number of instances that match the filter
	States    map[InstanceState]int // number of instances by state, ignoring InstanceFilter.State; never nil
}

// Instance is a row in an InstancePage. For a slot without an allocation, only the first four fields are set.
type Instance struct {
	Name      string
	Task      string
	Slot      int // the number in web[2]
	State     InstanceState
	ID        string    `json:",omitempty"` // allocation ID
	Node      string    `json:",omitempty"` // node name
	Version   uint64    `json:",omitempty"`
	Restarts  int       `json:",omitempty"`
	Message   string    `json:",omitempty"` // why the instance is stopping or not running
	Addresses []string  `json:",omitempty"` // host and port
	Reserved  Resources `json:",omitzero"`
	CreatedAt time.Time `json:",omitzero"`
}

// LanePage is a page of a job's slots, sorted like an InstancePage.
type LanePage struct {
	Lanes []Lane // never nil
	Total int    // number of slots that match the filter
}

// Lane is the history of a slot. The servers keep the last three terminated instances of each slot.
type Lane struct {
	Name      string
	Task      string
	Slot      int            // the number in web[2]
	State     InstanceState  // state of the current instance
	Instances []LaneInstance // oldest first; never nil
}

// LaneInstance describes the lifetime of an instance. All times come from the leader's clock.
type LaneInstance struct {
	ID       string
	Node     string
	Version  uint64
	State    InstanceState
	Restarts int    `json:",omitempty"`
	Message  string `json:",omitempty"` // why the instance is stopping or not running
	From     time.Time
	Until    time.Time `json:",omitzero"` // zero until the instance has terminated
}

// ChangePage is a page of a job's versions.
type ChangePage struct {
	Versions []VersionChange // never nil
	Total    int
}

// VersionChange describes who created a version and what it changed.
type VersionChange struct {
	Version      uint64
	SubmittedAt  time.Time
	SubmittedBy  string           `json:",omitempty"`
	Origin       string           `json:",omitempty"` // see JobOverview.Origin
	Stable       bool             `json:",omitempty"`
	Stopped      bool             `json:",omitempty"`
	Tags         []string         `json:",omitempty"`
	Scaled       *Scaling         `json:",omitempty"`
	Deployment   DeploymentStatus `json:",omitempty"` // status of the version's deployment, if it is still known
	Diff         *Diff            `json:",omitempty"` // see Revision.Diff; built images are named by their commits
	ImageRemoved bool             `json:",omitempty"` // see Revision.ImageRemoved
	Commit       *Commit          `json:",omitempty"`
}
