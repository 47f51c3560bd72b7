package api

import (
	"context"
	"encoding/json"
	"io"
)

// Cluster is the user-facing API, which rest.Client implements over HTTP. On a server, each part is implemented by one
// subsystem. Both sides return the same *Error values. Job names must match exactly, but nodes, allocations and
// evaluations can be identified by a unique ID prefix. An ambiguous prefix results in CodeAmbiguous. All methods are
// safe for concurrent use. What each one does is documented on rest.Client, where its users look.
type Cluster interface {
	Jobs
	TaskFiles
	JobBrowser
	History
	DryRuns
	Dispatches
	Runs
	Namespaces
	Previews
	Routing
	EdgeDNS
	ClusterSettings
	Backups
	Notifier
	Nodes
	Admissions
	Volumes
	VolumeBackups
	Recoveries
	Secrets
	Certificates
	Images
	Rebalances
	Allocations
	Evaluations
	UsageReader
	ChartReader
	PathReader
	LogSearcher
	Events
	Access
	AuditLog
	Tokens
	SSO
	Deployments
	Servers
	Snapshots
	StatusReader
}

// Submission is the body of a `task run` request: either HCL source with its variables, or a job. Exactly one of Source
// and Job is set.
type Submission struct {
	Source    string            `json:",omitempty"` // the text of a task file; set either this or Job
	FileName  string            `json:",omitempty"`
	Variables map[string]string `json:",omitempty"` // unparsed values from -var, -var-file and CUBE_VAR_x
	Job       *Job              `json:",omitempty"`
	// Files holds the contents of the files that Source reads with file() and env_file, by path. Servers read no other
	// files, and don't store these.
	Files map[string]string `json:",omitempty"`
	// More holds further task files. All are submitted together with Source, or none is.
	More []SubmittedFile `json:",omitempty"`
	// Set names the directory that the files come from. The jobs become its members; see Job.Set.
	Set string `json:",omitempty"`
	// Directory is like Set, but also for a single file, and makes no members. It tells a renamed job from a new one.
	Directory string `json:",omitempty"`
	// Repository is the Git repository that the files are in, such as acme/shop. Of a URL, only the path is kept.
	Repository string `json:",omitempty"`
	// From is the namespace to promote from. Each task gets the images and uploaded programs that it has there, in a
	// job of the same name. The caller needs CapRun there too.
	From string `json:",omitempty"`
	// Namespace applies to jobs that don't specify a namespace themselves.
	Namespace string `json:",omitempty"`
	// Built holds the results of the file's build blocks. A task with no entry here keeps its current image, provided
	// that its build block has not changed.
	Built []BuiltImage `json:",omitempty"`
	// OnlySeeds makes a plan return nothing but Forecast.Seeds, which is needed to pack the seeds for Built.
	OnlySeeds bool `json:",omitempty"`
	// BeforeBuild makes a plan only look for what would be refused whatever the builds produce. Missing consent is
	// then an error, except to a loss. The forecast only has losses, and warnings about registries.
	BeforeBuild bool `json:",omitempty"`
	// Pull says which tasks follow a tag that has moved in its registry.
	Pull PullPolicy `json:",omitempty"`
	// AcceptPublic lists the well-known database ports, such as "5432", that the jobs may newly open to other machines.
	AcceptPublic []string `json:",omitempty"`
	// DropRestrictions lets the jobs take the password, auth or from off a route, and from off an exposed port.
	DropRestrictions bool `json:",omitempty"`
	// AcceptHostAccess lists the Compose projects that may get new host access, and the namespaces that may get it
	// although that locks somebody out. Only an administrator can accept the latter.
	AcceptHostAccess []string `json:",omitempty"`
	// Commit is recorded in the new versions. It is ignored without Source.
	Commit *Commit `json:",omitempty"`
	// CheckIndex, if set, must equal the highest modify index among the submitted jobs, or 0 if none of them exists
	// yet. On a mismatch, the request fails with CodeConflict and nothing is written.
	CheckIndex *uint64 `json:",omitempty"`
}

// UnmarshalJSON rejects unknown keys and applies the default that depends on the job's type, which Task.UnmarshalJSON
// can't see.
func (s *Submission) UnmarshalJSON(b []byte) error {
	type plain Submission // avoids infinite recursion
	*s = Submission{}
	if err := DecodeJSON(b, (*plain)(s)); err != nil {
		return err
	}
	if s.Job == nil || !s.Job.Type.Completes() {
		return nil
	}
	var given struct {
		Job struct {
			Tasks []struct{ Restart *struct{ Mode, Interval any } }
		}
	}
	if err := json.Unmarshal(b, &given); err != nil {
		return err
	}
	for i, t := range s.Job.Tasks {
		if t == nil || i >= len(given.Job.Tasks) {
			continue
		}
		restart, defaults := given.Job.Tasks[i].Restart, s.Job.DefaultRestart()
		switch {
		case restart == nil:
			t.Restart = defaults
		case restart.Mode == nil && t.Restart.Attempts >= 0: // As in a task file, limited attempts run out.
			t.Restart.Mode = defaults.Mode
			if restart.Interval == nil {
				t.Restart.Interval = defaults.Interval
			}
		}
	}
	return nil
}

// Registered is the response to a submission. All jobs in a file are registered atomically, in a single log entry.
type Registered struct {
	Jobs  []RegisteredJob // in file order; never nil
	Index uint64          // Raft index of the write
	// Warnings describes settings that are valid, but probably mistakes.
	Warnings []Problem `json:",omitempty"`
	// Orphans lists the running members of Submission.Set that are in none of the files.
	Orphans []string `json:",omitempty"`
	// PreviewChanges says how a preview differs from its files.
	PreviewChanges []string `json:",omitempty"`
	// NewVolumes lists the volumes that Cube will create.
	NewVolumes []NewVolume `json:",omitempty"`
	// Downtime is the Forecast.Downtime of a submission.
	Downtime string `json:",omitempty"`
}

// RegisteredJob is the result for a single job in a submission.
type RegisteredJob struct {
	Name       string
	Version    uint64
	Changed    bool   // false if the submitted job equals the current version
	Evaluation string // evaluation ID; "" if nothing changed and no evaluation is open
}

// StopRequest specifies how to stop instances.
type StopRequest struct {
	// NoShutdownDelay stops the instances immediately, ignoring their tasks' ShutdownDelay. It also cuts short any
	// delay already in progress.
	NoShutdownDelay bool `json:",omitempty"`
}

// Validation is the response from /v1/validate.
type Validation struct {
	Jobs     []*Job    // never nil
	Warnings []Problem `json:",omitempty"` // those of Registered.Warnings that only depend on the file
}

// Jobs is the API for querying and managing jobs.
type Jobs interface {
	RegisterJobs(ctx context.Context, s Submission, w WriteMeta) (*Registered, error)
	ValidateJobs(ctx context.Context, s Submission) (*Validation, error)
	StopJob(ctx context.Context, name string, r StopRequest, w WriteMeta) (*EvaluationView, error)
	PurgeJob(ctx context.Context, name string, w WriteMeta) error
	ListJobs(ctx context.Context, q Query) ([]*JobSummary, ReadMeta, error)
	Job(ctx context.Context, name string, q Query) (*JobStatus, ReadMeta, error)
	JobVersions(ctx context.Context, name string, q Query) ([]*Job, ReadMeta, error)
	JobAllocations(ctx context.Context, name string, q Query) ([]*Allocation, ReadMeta, error)
	JobEvaluations(ctx context.Context, name string, q Query) ([]*EvaluationView, ReadMeta, error)
}

// Nodes is the API for querying and managing nodes.
type Nodes interface {
	ListNodes(ctx context.Context, q Query) ([]*NodeView, ReadMeta, error)
	NodeMap(ctx context.Context, job string, q Query) (*NodeMap, ReadMeta, error)
	Node(ctx context.Context, id string, q Query) (*NodeView, ReadMeta, error)
	NodeAllocations(ctx context.Context, id string, q Query) ([]*Allocation, ReadMeta, error)
	SetNodeEligibility(ctx context.Context, id string, r EligibilityRequest, w WriteMeta) (*NodeView, error)
	RenameNode(ctx context.Context, id string, r NodeRename, w WriteMeta) (*NodeView, error)
	RemoveNode(ctx context.Context, id string, r NodeRemoval, w WriteMeta) (*NodeView, error)
	ReleaseWriteLocks(ctx context.Context, id string, w WriteMeta) error
	RefusedClients(ctx context.Context, q Query) ([]RefusedClient, ReadMeta, error)
	SetEdgePermission(ctx context.Context, node string, r EdgePermission, w WriteMeta) (*NodeView, error)
	DrainNode(ctx context.Context, id string, r DrainRequest, w WriteMeta) (*NodeView, error)
	CancelDrain(ctx context.Context, id string, r CancelDrainRequest, w WriteMeta) (*NodeView, error)
	NodeDrain(ctx context.Context, id string, q Query) (*DrainStatus, ReadMeta, error)
	Network(ctx context.Context, q Query) (*Network, ReadMeta, error)
}

// Allocations is the API for querying and managing allocations.
type Allocations interface {
	ListAllocations(ctx context.Context, q Query) ([]*Allocation, ReadMeta, error)
	Allocation(ctx context.Context, id string, q Query) (*Allocation, ReadMeta, error)
	StopAllocation(ctx context.Context, id string, r StopRequest, w WriteMeta) (*EvaluationView, error)
	Logs(ctx context.Context, id string, r LogRequest) (io.ReadCloser, error)
	Exec(ctx context.Context, id string, r ExecRequest) (io.ReadWriteCloser, error)
}

// Evaluations is the API for querying evaluations.
type Evaluations interface {
	ListEvaluations(ctx context.Context, q Query) ([]*EvaluationView, ReadMeta, error)
	Evaluation(ctx context.Context, id string, q Query) (*EvaluationView, ReadMeta, error)
}

// Servers is the API for querying and managing servers.
type Servers interface {
	Health(ctx context.Context) (*Health, error)
	Leader(ctx context.Context) (*Leader, error)
	Members(ctx context.Context) ([]Member, error)
	RaftPeers(ctx context.Context) ([]RaftPeer, error)
	RemovePeer(ctx context.Context, id string, r ServerRemoval, w WriteMeta) error
	Leave(ctx context.Context) error
	ContinueAlone(ctx context.Context, w WriteMeta) error
	AcquireRestartLock(ctx context.Context, w WriteMeta) (*RestartLock, error)
}

// Snapshots is the API for saving and restoring the state.
type Snapshots interface {
	SaveSnapshot(ctx context.Context) (io.ReadCloser, error)
	RestoreSnapshot(ctx context.Context, r io.Reader, o RestoreOptions, w WriteMeta) error
	Hold(ctx context.Context) (*Hold, error)
	Resume(ctx context.Context, w WriteMeta) error
}

// StatusReader is the API for questions about the whole cluster.
type StatusReader interface {
	ClusterStatus(ctx context.Context, q Query) (*ClusterStatus, ReadMeta, error)
	Problems(ctx context.Context, f ProblemFilter, q Query) (*ProblemList, ReadMeta, error)
	Diagnose(ctx context.Context, r DoctorRequest) (*DoctorReport, error)
	Search(ctx context.Context, text string, q Query) ([]SearchResult, ReadMeta, error)
}

// DryRuns is the API for predicting and explaining scheduling decisions. Its methods run the real scheduler on a copy
// of the current state and don't write anything.
type DryRuns interface {
	PlanJobs(ctx context.Context, s Submission) (*Forecast, error)
	ExplainJob(ctx context.Context, name string) (*JobDiagnosis, error)
	Simulate(ctx context.Context, r SimulationRequest, q Query) (*Simulation, ReadMeta, error)
}

// WriteMeta is the metadata sent with every write request from a user.
type WriteMeta struct {
	// RequestID makes a write idempotent. A repeated request with the same ID and body returns the first result without
	// writing again. Reusing an ID with a different body is a conflict. The ID is optional and limited to 64 bytes.
	RequestID string
	Consent   Consent // the losses that the caller accepts; see Error.Losses

	// The servers set the following fields for their own use. Clients don't send them.

	Who   string      // the caller's name, recorded with the change
	Audit *AuditEntry // describes the request for the audit log
	// Permissions are those with which the request was authorized. They are nil for an owner.
	Permissions *Permissions
}

// SubmittedFile is a further task file of a submission. See Submission for the fields.
type SubmittedFile struct {
	Source    string            // required
	FileName  string            // required
	Variables map[string]string `json:",omitempty"`
	Files     map[string]string `json:",omitempty"`
}

// TaskFiles returns Source and the files in More.
func (s *Submission) TaskFiles() []SubmittedFile {
	return append([]SubmittedFile{{s.Source, s.FileName, s.Variables, s.Files}}, s.More...)
}
