package api

import (
	"slices"
	"time"
)

// LossForecast says what would happen if any one machine died. It only has what the caller may see.
type LossForecast struct {
	// Machines has the working machines of a small cluster by name, or the worst few of a large one. It is never nil.
	Machines []MachineLoss
	// Others counts the machines that are not listed.
	Others  map[LossOutcome]int `json:",omitempty"`
	Summary []string            `json:",omitempty"` // sentences about the machines that are not listed
}

// LossOutcome says what it takes to get back what stops with a machine.
type LossOutcome string

// The outcomes, from best to worst.
const (
	LossHarmless  LossOutcome = "harmless"  // nothing stops
	LossRestarts  LossOutcome = "restarts"  // Cube restarts it on another node
	LossUnchecked LossOutcome = "unchecked" // likewise if there is room, which Cube has not checked
	LossFailover  LossOutcome = "failover"  // Cube recovers its data on another node
	LossCommand   LossOutcome = "command"   // it waits for a person
	LossStuck     LossOutcome = "stuck"     // no other node can run it
)

// Rank is higher for worse outcomes.
func (o LossOutcome) Rank() int {
	return slices.Index([]LossOutcome{LossHarmless, LossRestarts, LossUnchecked, LossFailover, LossCommand, LossStuck},
		o)
}

// MachineLoss is the forecast for one machine.
type MachineLoss struct {
	Name    string
	NodeID  string      `json:",omitempty"` // empty for a server that runs no tasks
	Outcome LossOutcome // the worst of all consequences
	Alone   bool        `json:",omitempty"` // the cluster has no other working machine
	Servers ServerLoss  `json:",omitempty"`
	Freezes bool        `json:",omitempty"` // the other machines then freeze the jobs with failover
	Edge    EdgeLoss    `json:",omitempty"`
	Outages []Outage    `json:",omitempty"` // worst first; at most MaxOutages
	// Unplaced is set if an instance would find no other node, although its task keeps running.
	Unplaced *NodeLoss          `json:",omitempty"`
	Data     []DataAtRisk       `json:",omitempty"`
	Failover []FailoverForecast `json:",omitempty"` // for each job with volumes there
	// Recover is the command that gets on without the machine. It is empty unless instances would wait for its data.
	Recover string   `json:",omitempty"`
	Lines   []string // all of this in sentences; never nil
}

// FailsOver reports whether a job's data would come back by itself.
func (m *MachineLoss) FailsOver(job string) bool {
	return slices.ContainsFunc(m.Failover, func(f FailoverForecast) bool { return f.Job == job && f.Lacks == "" })
}

// Switches reports whether a task's standby would take over.
func (m *MachineLoss) Switches(job, task string) bool {
	return slices.ContainsFunc(m.Failover,
		func(f FailoverForecast) bool { return f.Job == job && slices.Contains(f.Switching, task) })
}

// HasStandby reports whether a volume would lose no commit.
func (m *MachineLoss) HasStandby(volume string) bool {
	protects := func(s StandbyStatus) bool { return s.Volume == volume && s.Protects() }
	return slices.ContainsFunc(m.Failover,
		func(f FailoverForecast) bool { return slices.ContainsFunc(f.Standbys, protects) })
}

// MaxOutages is how many outages a MachineLoss lists.
const MaxOutages = 200

// ServerLoss is what happens to the servers. It is empty if they keep their majority.
type ServerLoss string

// The ways to lose the majority.
const (
	ServersMinority ServerLoss = "minority" // the cluster can be rebuilt from another server
	ServersRestore  ServerLoss = "restore"  // no server is left, and the cluster has a backup
	ServersAtRisk   ServerLoss = "at-risk"  // likewise, but all of its stores may be on the same machine
	ServersGone     ServerLoss = "gone"     // no server is left, and the cluster has no backup
)

// EdgeLoss is what happens to the visitors of an edge. It is empty for other machines, and if there are no sites.
type EdgeLoss string

// The ways to lose an edge.
const (
	EdgeLossOnly    EdgeLoss = "only"    // no other edge works
	EdgeLossByHand  EdgeLoss = "by-hand" // Cube doesn't know whether DNS points at it
	EdgeLossManaged EdgeLoss = "managed" // Cube takes it out of the records that it manages
)

// Outage is a site or a task that stops with a machine.
type Outage struct {
	Site      string `json:",omitempty"` // a route or a port; empty if no site needs the task
	Job, Task string // what stops running; empty if the caller may only see the site
	// Guess is set if Cube only guesses that the site needs the task.
	Guess   bool `json:",omitempty"`
	Outcome LossOutcome
	Lacks   Filter `json:",omitzero"` // for LossStuck: what the best other node lacks, if that is the reason
	// LocalImage is set if the task's image was built or loaded on its node, so that no other may have it.
	LocalImage bool `json:",omitempty"`
}

// FailoverForecast says whether a job's data would come back by itself if its machine died.
type FailoverForecast struct {
	Job    string
	After  time.Duration `json:",omitempty"` // how long Cube would wait; zero if the job has no failover
	AtMost time.Duration `json:",omitempty"` // how many of the latest writes would be lost
	Lacks  string        `json:",omitempty"` // why it would need a person; empty if it would not
	// Standbys has an entry for each PostgreSQL. If all of the job's volumes are protected by one, After is zero.
	Standbys []StandbyStatus `json:",omitempty"`
	// Switching names the tasks whose standbys have their room reserved, and would take over.
	Switching []string `json:",omitempty"`
}

// DataAtRisk is a volume or a host path, and how much of it would be lost right now.
type DataAtRisk struct {
	Volume   string
	Instance string `json:",omitempty"`
	// AtMost is how many of the latest writes are in no good backup. It is zero if all data would be lost.
	AtMost time.Duration `json:",omitempty"`
	Dump   bool          `json:",omitempty"` // the backup has to be loaded by hand
	Off    bool          `json:",omitempty"` // the backups have ended, so AtMost keeps growing
	// StoreAtRisk is set if all of its backups are in stores that are, or may be, on the same machine.
	StoreAtRisk bool       `json:",omitempty"`
	Rehearsals  Rehearsals `json:",omitzero"`
}
