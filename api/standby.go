package api

import (
	"maps"
	"slices"

	"cube/api/reason"
)

// Standby is the copy of a volume that follows the volume's PostgreSQL. See fsm/volume/DESIGN.md.
type Standby struct {
	ID    string       `json:",omitempty"` // of its Copy; empty if the volume has no standby
	Stage StandbyStage `json:",omitempty"`
	// Changed is the log entry that has last changed ID or Stage.
	Changed uint64 `json:",omitempty"`
	Job     string `json:",omitempty"` // the latest one-off job of this stage
	// Position is where the standby's log has been seen to end at least.
	Position uint64 `json:",omitempty"`
	// Primary outlasts the standby, until Cube has taken its settings out of the home.
	Primary Primary `json:",omitzero"`
}

// StandbyStage says how far a Standby can be relied on.
type StandbyStage string

// The stages. The primary waits for the standby in the last three.
const (
	StandbyCopying     StandbyStage = "copying"     // it gets the primary's files
	StandbyFollowing   StandbyStage = "following"   // it may lack commits
	StandbyJoining     StandbyStage = "joining"     // it may lack commits from before the primary began to wait
	StandbySynchronous StandbyStage = "synchronous" // it has every commit that the primary has acknowledged
	StandbyUnconfirmed StandbyStage = "unconfirmed" // it was synchronous in a state that the servers were rebuilt from
)

// IsAwaited reports whether the primary must wait for the standby before it acknowledges a commit.
func (s StandbyStage) IsAwaited() bool {
	return s == StandbyJoining || s == StandbySynchronous || s == StandbyUnconfirmed
}

// Primary describes the database that a Standby follows.
type Primary struct {
	Path      string // its data directory in the container
	Directory string // the same in the volume
	Port      uint16 // in the container
	User      string // its superuser
	System    string // the identifier from initdb
	Major     int    // its version
	// Backlog limits the log that it keeps for the standby, in MiB. It is 0 if the database has a limit already.
	Backlog int64 `json:",omitempty"`
}

// StandbyCopy returns the copy that Standby describes, or nil.
func (v *Volume) StandbyCopy() *Copy {
	return v.find(func(c Copy) bool { return c.State == CopyStandby && c.ID == v.Standby.ID })
}

// StandbyStatus is what users see of the standby of a PostgreSQL volume with failover.
type StandbyStatus struct {
	Volume   string
	Stage    StandbyStage `json:",omitempty"` // empty if there is none
	NodeName string       `json:",omitempty"`
	Trouble  string       `json:",omitempty"` // why there is none, or why it isn't synchronous
	Text     string       `json:",omitempty"` // all of that for people, such as "on m2, with every commit"
}

// Protects reports whether the standby would take over without losing a commit.
func (s StandbyStatus) Protects() bool { return s.Stage == StandbySynchronous && s.Trouble == "" }

// Survives reports whether it would also do that if some nodes failed.
func (s StandbyStatus) Survives(failed []*Node) bool {
	return s.Protects() && !slices.ContainsFunc(failed, func(n *Node) bool { return n.Name == s.NodeName })
}

// Promotion says why a VolumeMove makes a standby the home, instead of copying the data.
type Promotion string

// The promotions.
const (
	PromotionSwitchover Promotion = "switchover" // the primary stops first
	PromotionFailover   Promotion = "failover"   // the primary is out of reach
	PromotionAccepted   Promotion = "accepted"   // likewise, and a user accepts that the standby may lack commits
)

// IsLossless reports whether the former primary has no acknowledged commit that its successor lacks.
func (p Promotion) IsLossless() bool { return p == PromotionSwitchover || p == PromotionFailover }

const (
	// AttributeStandby is set on a node that can have a standby, and configure a primary.
	AttributeStandby = "volume.standby"
	// AttributeShuttingDown is set on a node whose machine is about to go down.
	AttributeShuttingDown = "shutting_down"
)

// StandbyRun marks the one-off job of a standby. Like a rehearsal's, its task has no volumes, so nothing that places,
// binds or backs up volumes takes it for a writer.
type StandbyRun struct {
	ID     string          // see Standby
	Copies bool            `json:",omitempty"` // it copies the primary's files, and then ends
	Mounts []VolumeRequest // all of one volume
}

// StandbyRun returns nil unless j is the one-off job of a standby. j may be nil.
func (j *Job) StandbyRun() *StandbyRun {
	if j == nil || j.OneOff == nil {
		return nil
	}
	return j.OneOff.Standby
}

// StandbyJob returns the one-off job that runs t's own program on a node's standby. With a command, it runs that
// instead, to copy the files. It reserves all that t needs on the node, so that t fits in its place.
func (j *Job) StandbyJob(t *Task, slot uint32, on *Copy, command []string) *Job {
	c := t.oneOffTask()
	c.Volumes = nil
	c.Affinities = nil
	c.Constraints = append(c.Constraints, Constraint{Attribute: "node.id", Operator: OpEqual, Value: on.NodeID})
	for i, p := range t.Ports {
		c.Ports[i].Static, c.Ports[i].Count = p.Static, p.Count
	}
	c.Resources = t.Resources
	c.Resources.CPU, c.Resources.Memory = t.Reserved().CPU, t.Reserved().Memory
	c.Config = maps.Clone(t.Config)
	delete(c.Config, "labels") // Proxies and backup tools find containers by them.
	if command == nil {
		c.Command, c.Args = t.Command, t.Args
		c.SensitiveValues = SensitiveValues(nil).withPrefixed(t.SensitiveValues, "config.entrypoint").
			withPrefixed(t.SensitiveValues, "command").withPrefixed(t.SensitiveValues, "args[")
	} else {
		delete(c.Config, "entrypoint")
		c.Command, c.Args = command[0], slices.Clone(command[1:])
		c.SensitiveValues = nil
		c.KillSignal = "SIGKILL"
	}
	out := j.oneOffJob(c, reason.StandbyOf.New(j.Name, j.Version))
	out.OneOff.Slot = slot
	out.OneOff.Standby = &StandbyRun{ID: on.ID, Copies: command != nil, Mounts: onlyMounts(t.ForSlot(slot).Volumes)}
	return out
}
