package api

// Forecast predicts the effects of a submission.
type Forecast struct {
	Jobs []JobForecast // in file order; never nil
	// CheckIndex can be passed as Submission.CheckIndex to make the submission fail if any of its jobs has changed
	// since the forecast.
	CheckIndex uint64
	Index      uint64       // Raft index of the state that the forecast is based on
	Warnings   []Problem    `json:",omitempty"` // the same as Registered.Warnings
	Seeds      []SeedStatus `json:",omitempty"` // see Submission.OnlySeeds
	// Orphans lists the running members of Submission.Set that are in none of the files.
	Orphans []string `json:",omitempty"`
	// PreviewChanges says how a preview differs from its files.
	PreviewChanges []string `json:",omitempty"`
	// Downtime says in one line what visitors would notice. It is empty for an ordinary rolling update.
	Downtime    string       `json:",omitempty"`
	RawDowntime []Disruption `json:"-"` // what Downtime is rendered from
	Deadlock    *Deadlock    `json:"-"` // the servers refuse a submission that has one
}

// Disruption is an effect of a submission that can fail visitors' requests.
type Disruption struct {
	Kind      DisruptionKind
	Job, Task string
	Site      string // a route or a port, such as "example.com/shop" or "port 8080"; "" if only other tasks call Task
	Cause     Reason // "" if it isn't known
	Remedy    Reason // the changes that together keep later updates from having this effect; "" if there are none
}

// DisruptionKind says what happens to a site, or to a task that others call.
type DisruptionKind uint8

const (
	DisruptionRestart DisruptionKind = iota // its instances stop before the new ones can take over
	DisruptionMove                          // the site leads to a task or port that doesn't run yet
	DisruptionEnd                           // nothing takes its place
)

// Deadlock is a submission that would fit in the end, but can't get there: its new instances wait for something that
// only the same submission would free.
type Deadlock struct {
	Job     string
	Holder  string      // the task whose old instances are in the way
	Blocked Explanation // of the task that needs what they have
	Release bool        // it is that task's release step which can't be placed
	Count   int         // a count of Holder that gets out of the way
}

// Changes reports whether the submission would change anything.
func (f *Forecast) Changes() bool {
	for i := range f.Jobs {
		if f.Jobs[i].Changed {
			return true
		}
	}
	return false
}

// JobForecast describes how a submission would affect a single job.
type JobForecast struct {
	Name        string
	Version     uint64         // version the job would be assigned
	ModifyIndex uint64         // current modify index; 0 if the job does not exist
	Changed     bool           // false if the submitted job equals the current version
	Starts      bool           `json:",omitempty"` // the job is stopped and would be restarted
	Diff        *Diff          // never nil
	Tasks       []TaskForecast `json:",omitempty"` // Tasks is sorted by name and includes tasks that would be removed.
	Message     string         `json:",omitempty"` // other notes from the scheduler
	RawMessage  Reason         `json:"-"`          // the codes that Message is rendered from

	// Summary describes the job's version, such as "new" or "no changes to version 3".
	Summary string
	// Losses lists what the submission would need consent for.
	Losses []Loss `json:",omitempty"`
	// NewVolumes lists the volumes that Cube would create.
	NewVolumes []NewVolume `json:",omitempty"`
}

// Values of TaskForecast.Effect, which says what a change does to a task's running instances.
const (
	EffectNone        = "none"        // not affected
	EffectCreate      = "create"      // the task is new
	EffectInPlace     = "in-place"    // instances are updated without a restart
	EffectDestructive = "destructive" // replaced
	EffectRemove      = "remove"      // stopped
)

// TaskForecast describes the expected state of a task's instances once the deployment finishes.
type TaskForecast struct {
	Task        string
	Effect      string
	Wanted      int          // desired number of instances
	Keep        int          // instances that do not change
	InPlace     int          // instances that are updated without a restart
	Place       int          // new instances
	Replace     int          // instances that are replaced
	Stop        int          // instances that are stopped and not replaced
	Release     string       `json:",omitempty"` // set if the release step would run
	RawRelease  Reason       `json:"-"`          // the codes that Release is rendered from
	RollOut     string       `json:",omitempty"` // human-readable description of the update strategy
	Gap         *Gap         `json:",omitempty"` // nil if the update causes no instance downtime
	Stuck       bool         `json:",omitempty"` // the update would not finish; Explanation says why
	Nodes       []NodeCount  `json:",omitempty"` // where new instances and replacements would run
	Queued      int          `json:",omitempty"` // number of further instances; see Task.Parallel
	Explanation *Explanation `json:",omitempty"` // why some instances would not fit

	// The remaining fields are human-readable descriptions of the fields above.
	Summary    string   // such as "2 replaced, 1 new; on n1 (2), n2"
	GapWarning string   `json:",omitempty"`
	Obstacles  []string `json:",omitempty"` // why instances would not be placed, or would have to wait
}

// Gap describes the downtime expected when an update stops instances before their replacements are running.
type Gap struct {
	Instances int // maximum number of instances down at once
	Reason    string
	RawReason Reason `json:"-"` // the codes that Reason is rendered from
}

// NodeCount is the number of instances that would be placed on a node.
type NodeCount struct {
	Node  string // node name
	Count int
}
