// Package problemkind has the table that says what each kind of problem does: how severe it is, how long its message
// waits, which other problems can be its cause, and which planned work excuses it.
package problemkind

import (
	"time"

	"cube/api"
)

// Messages only know these waiting times, and an hour.
const (
	Brief = 30 * time.Second // for what appears while an update waits for room, or an agent restarts
	Short = 90 * time.Second // for instances to start, and for the next round of checks
	Long  = 15 * time.Minute // for what often mends itself, and harms nobody meanwhile
)

// Rule is a row of the table.
type Rule struct {
	// Severity is the usual one. A problem may have the other, as a drained node that is down has.
	Severity api.Severity
	// An error's message waits for ErrorWait, and a warning's for WarningWait.
	ErrorWait, WarningWait time.Duration
	Blocks                 Blocks
	Causes                 []Cause // the first one that exists counts
	Excuse                 Excuse
}

// Blocks says what a problem keeps from working. That is how the search for a cause finds it.
type Blocks int

const (
	BlocksNothing Blocks = iota
	BlocksMachine        // all instances of a node
	BlocksNode           // the node works, but its instances are in doubt
	BlocksVolume         // the instances that need it
	BlocksTask           // some or all of its instances
	BlocksWork           // what the job is there for, whatever the state of its instances
)

// Cause is a relation from a problem to another one.
type Cause int

const (
	OwnMachine      Cause = iota // the machine where it occurs
	AbsentMachine                // likewise, but not while that only waits for a reboot
	InstanceMachine              // a machine that keeps an instance of its task from running
	InstanceVolume               // likewise, a volume
	Dependency                   // the outage of a task in depends_on
	TaskOutage                   // the outage of the task that serves the site
	TaskError                    // an error of its task, or of any task of the job if it has none
	StuckDrain                   // of a node that its task has to leave
	LastEdge                     // the machine of the last edge, if all are down
	FullDisk                     // on the same machine
	NoLeader                     // the cluster's
	BlockingRun                  // the job's latest run waits for a node
)

// Excuse is planned work that explains a problem, until it takes too long.
type Excuse int

const (
	NoExcuse      Excuse = iota
	ManualWork           // a person has begun it, and will end it
	ServerRestart        // the server has shut down cleanly, or is joining
	Drain                // the node is being drained, or has been
	Absence              // the node was drained, or announced its reboot
	EngineUpgrade        // likewise, but only for as long as a reboot takes
	VolumeMove           // a volume of the job is moving
	MoveOrUpdate         // likewise, or an update has stopped the old version first
)

// Of returns the rule for a kind. The doctor's other checks, and the kinds without a row, are errors that stand alone.
func Of(kind string) Rule {
	if rule, ok := rules[kind]; ok {
		return rule
	}
	return Rule{Severity: e, WarningWait: Short}
}

// Wait returns how long a problem must last before a message is sent.
func Wait(p *api.Problem) time.Duration {
	if p.Severity == e {
		return Of(p.Kind).ErrorWait
	}
	return Of(p.Kind).WarningWait
}

const e, w = api.SeverityError, api.SeverityWarning

var (
	unplaced  = []Cause{InstanceMachine, InstanceVolume, OwnMachine, Dependency, StuckDrain}
	warning   = Rule{Severity: w, WarningWait: Short}
	measuring = Rule{Severity: e, ErrorWait: Short, WarningWait: Short} // One measurement may be off.
)

// rules is never changed.
var rules = map[string]Rule{
	api.KindNodeDown:         {e, 0, Short, BlocksMachine, nil, Absence},
	api.KindNodeDisconnected: {w, Short, Short, BlocksMachine, nil, Absence},
	api.KindNodeUnhealthy:    {e, 0, Short, BlocksMachine, nil, EngineUpgrade},
	api.KindReboot:           {w, 0, Short, BlocksMachine, nil, Absence},
	api.KindServerDown:       {w, 0, Brief, 0, []Cause{OwnMachine}, ServerRestart},
	api.KindDrainStuck:       {w, 0, Short, 0, []Cause{OwnMachine}, 0},
	api.KindTunnel:           {e, Brief, Short, BlocksNode, []Cause{AbsentMachine}, 0},
	api.KindDiskLow:          {e, 0, 0, 0, nil, 0},
	api.KindDiskFull:         {e, 0, 0, BlocksNode, nil, 0},
	api.KindDataDir:          {e, 0, Short, 0, []Cause{FullDisk}, 0},
	api.KindHeartbeat:        {w, 0, Long, 0, nil, 0},

	api.KindCrashing:     {e, 0, Short, BlocksTask, []Cause{Dependency}, 0},
	api.KindRestarted:    {w, Brief, Long, BlocksTask, []Cause{Dependency}, 0},
	api.KindOutOfMemory:  {e, 0, Short, BlocksTask, nil, 0},
	api.KindCannotStart:  {e, 0, Short, BlocksTask, []Cause{InstanceVolume}, 0},
	api.KindUnhealthy:    {w, Brief, Short, BlocksTask, []Cause{Dependency}, 0},
	api.KindSlowStart:    {w, Brief, Long, BlocksTask, unplaced, 0},
	api.KindUnreachable:  {w, 0, Short, BlocksTask, unplaced, 0},
	api.KindNotPlaced:    {e, Brief, Short, BlocksTask, unplaced, VolumeMove},
	api.KindWaiting:      {w, Brief, Long, BlocksTask, unplaced, VolumeMove},
	api.KindCrowded:      {w, 0, time.Hour, 0, nil, 0}, // A round of reboots moves instances several times.
	api.KindRefused:      {w, 0, Long, 0, []Cause{TaskError, Dependency}, 0},
	api.KindUpdateWaits:  {w, 0, Short, 0, nil, ManualWork},
	api.KindUpdateFailed: {e, 0, Short, 0, []Cause{TaskError}, 0},
	api.KindMixedImages:  {w, 0, Long, BlocksWork, nil, 0},
	api.KindRunsSkipped:  {e, 0, Short, BlocksWork, []Cause{BlockingRun}, 0},
	api.KindRunMissed:    {w, 0, Long, BlocksWork, []Cause{NoLeader}, 0},
	"release-failed":     {e, 0, Short, BlocksWork, nil, 0},
	"task-token":         {e, 0, Short, BlocksWork, nil, 0},

	api.KindRouteFailing: {e, 0, Short, BlocksWork, []Cause{LastEdge, TaskOutage, Dependency}, MoveOrUpdate},
	api.KindNoEdge:       {w, Brief, Short, 0, []Cause{LastEdge, OwnMachine}, 0},
	api.KindEdgeProbe:    {w, 0, Short, 0, []Cause{AbsentMachine}, 0},
	api.KindStaleRecord:  {w, 0, Short, 0, []Cause{OwnMachine}, Drain},
	api.KindCertificate:  {e, Brief, Short, 0, nil, 0},
	api.KindMaintenance:  {w, 0, Short, 0, nil, ManualWork},

	api.KindDataUnreachable: {e, 0, Short, BlocksVolume, []Cause{OwnMachine}, 0},
	api.KindDataDrained:     {e, 0, Short, BlocksVolume, nil, 0},
	api.KindVolumeEmptied:   {e, 0, Short, BlocksVolume, nil, 0},
	api.KindStartedEmpty:    {w, 0, 0, 0, nil, 0},
	api.KindSpareCopy:       {w, 0, Brief, 0, nil, 0}, // A restore briefly leaves one.
	api.KindBackupFailed:    {e, 0, 0, 0, []Cause{AbsentMachine}, 0},
	api.KindBackupOverdue:   {e, 0, Short, 0, []Cause{AbsentMachine}, 0},
	api.KindBackupBehind:    {e, 0, Short, 0, []Cause{AbsentMachine}, VolumeMove},
	api.KindFailedOver:      {w, 0, 0, 0, nil, 0},
	api.KindFailoverUnready: {w, 0, Long, 0, nil, 0}, // A first backup takes a while.
	api.KindFailoverBlocked: {e, Brief, Short, 0, nil, 0},
	api.KindStandbyBehind:   {w, 0, Long, 0, []Cause{OwnMachine}, 0},
	api.KindBackupGap:       {w, 0, 0, 0, nil, 0},

	api.KindImageDenied: warning, "edge-dns": warning, "edge-address": warning, "copied-machine": warning,
	"node-trouble": warning, "no-tunnel": warning, "old-restic": warning, "userns-remap": warning, "webhook": warning,
	"stored-data": warning, "removed-machine": warning,
	"fsync": measuring, "memory": measuring, "clock": measuring, "server-network": measuring,
}
