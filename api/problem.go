package api

import (
	"strings"
	"time"
)

// Problem is something that needs attention: an entry in the cluster's list of problems, a warning about a task file,
// or a finding of the doctor.
type Problem struct {
	// ID is opaque, and stays the same while a problem in the cluster's list lasts, even if its kind changes.
	ID string `json:",omitempty"`
	// Kind says what is wrong, such as "node-down". Later versions may add kinds. For a finding of the doctor, it is
	// the name of the check. A warning about a task file has none.
	Kind string `json:",omitempty"`
	// Object and Name are the subject. Name is empty if the problem concerns all servers, and both are if it has
	// Subjects.
	Object   ProblemObject
	Name     string
	Severity Severity
	Since    time.Time `json:",omitzero"` // when the leader first saw it; only set in the cluster's list
	Summary  string    // what is wrong, such as "1 of 3 instances not placed"
	Reason   string    // the cause, or why it matters, in full sentences; may be empty
	// Hint says how to fix it, in full sentences. Commands are in single quotes. Subjects may have their own.
	Hint string `json:",omitempty"`
	// InFile has the parts of Summary if that begins with a position in a task file.
	InFile *ErrorDetail `json:",omitempty"`
	// Planned is set while the problem is an expected part of work that has not overrun. It raises no alarm.
	Planned bool `json:",omitempty"`

	Job    string `json:",omitempty"` // the job that it concerns; for a run, the job that launched it
	Task   string `json:",omitempty"`
	NodeID string `json:",omitempty"` // the node where it occurs

	Sites []string `json:",omitempty"` // up to 100 routes and exposed ports that suffer from it
	// SitesDown is how many sites are down altogether. They come first in Sites.
	SitesDown int `json:",omitempty"`
	// Impact says what visitors get, in full sentences. It doesn't repeat the summary.
	Impact string `json:",omitempty"`
	// Consequences are the problems that follow from this one. They have no hints, and no consequences of their own.
	Consequences     []Problem `json:",omitempty"`
	MoreConsequences int       `json:",omitempty"` // number of those that are not listed

	// These are only for messages. Visitors names the sites and what they get, in one line. Cause is opaque, and
	// changes if a task fails in another way. Outcome is the part of Reason that says what Cube has done about it.
	Visitors, Cause, Outcome string `json:"-"`

	Subjects []ProblemSubject `json:",omitempty"` // only in the doctor's findings; sorted by name
}

// Line returns the summary, the reason and the hint as one line, without a final period.
func (p Problem) Line() string {
	rest := strings.TrimSpace(p.Reason + " " + p.Hint)
	if rest == "" {
		return p.Summary
	}
	return p.Summary + ". " + strings.TrimSuffix(rest, ".")
}

// Headline returns the subject's name and the summary, such as "n1: Node is down".
func (p Problem) Headline() string {
	if p.Name == "" {
		return p.Summary
	}
	return p.Name + ": " + p.Summary
}

// Namespace returns "" if the problem belongs to the whole cluster.
func (p Problem) Namespace() string {
	switch {
	case p.Object == ProblemNamespace:
		return p.Name
	case p.Job != "":
		return NamespaceOf(p.Job)
	}
	return ""
}

// ProblemFilter selects the part of the cluster's list that one screen shows. At most one field may be set.
type ProblemFilter struct {
	// Job selects a job's own problems, those of its volumes, their causes, and the failures of the nodes that it runs
	// on. The consequences for other jobs are left out.
	Job   string
	Node  string // selects the problems of one node's machine, by its name, ID or ID prefix
	Nodes bool   // selects those of all nodes
}

// ProblemList is a part of the cluster's list of problems.
type ProblemList struct {
	Problems []Problem // in the order of ClusterStatus.Problems; at most MaxProblems; never nil
	More     int       // number of problems that are not listed
}

// ProblemSubject is one of several machines, jobs, routes, images or tokens that have the same problem.
type ProblemSubject struct {
	Name   string // empty for the whole cluster
	Detail string `json:",omitempty"` // what was observed
	Hint   string `json:",omitempty"`
}

// The kinds of problems that Cube treats in their own way. See package problemkind.
const (
	KindNodeDown         = "node-down"
	KindNodeDisconnected = "node-disconnected"
	KindNodeUnhealthy    = "node-unhealthy"
	KindReboot           = "reboot"
	KindNoLeader         = "no-leader"
	KindServerDown       = "server-down"
	KindDrainStuck       = "drain-stuck"
	KindTunnel           = "tunnel"
	KindDiskLow          = "disk-low"
	KindDiskFull         = "disk-full"
	KindDataDir          = "data-dir"
	KindHeartbeat        = "heartbeat"

	KindCrashing     = "crashing"
	KindRestarted    = "restarted"
	KindOutOfMemory  = "out-of-memory"
	KindCannotStart  = "cannot-start"
	KindUnhealthy    = "unhealthy"
	KindSlowStart    = "slow-start"
	KindUnreachable  = "unreachable"
	KindNotPlaced    = "not-placed"
	KindWaiting      = "waiting"
	KindCrowded      = "crowded"
	KindRefused      = "connection-refused"
	KindUpdateWaits  = "update-waits"
	KindUpdateFailed = "update-failed"
	KindMixedImages  = "mixed-images"
	KindImageDenied  = "image-denied"
	KindRunsSkipped  = "runs-skipped"
	KindRunMissed    = "run-missed"
	KindRunCutShort  = "run-cut-short"

	KindRouteFailing = "route-failing"
	KindNoEdge       = "no-edge"
	KindEdgeProbe    = "edge-probe"
	KindStaleRecord  = "stale-dns-record"
	KindCertificate  = "certificate"
	KindMaintenance  = "maintenance"

	KindDataUnreachable = "data-unreachable"
	KindDataDrained     = "data-drained"
	KindVolumeEmptied   = "volume-emptied"
	KindStartedEmpty    = "started-empty"
	KindSpareCopy       = "spare-copy"
	KindBackupFailed    = "backup-failed"
	KindBackupOverdue   = "backup-overdue"
	KindBackupGap       = "backup-gap"
	KindBackupBehind    = "backup-behind"
	KindFailedOver      = "failed-over"
	KindFailoverUnready = "failover-unready"
	KindFailoverBlocked = "failover-blocked"
	KindStandbyBehind   = "standby-behind"
)

// ProblemObject is the type of a problem's subject.
type ProblemObject string

const (
	ProblemServer    ProblemObject = "server"
	ProblemJob       ProblemObject = "job"
	ProblemNode      ProblemObject = "node"
	ProblemVolume    ProblemObject = "volume"
	ProblemRoute     ProblemObject = "route"
	ProblemNamespace ProblemObject = "namespace"
	ProblemToken     ProblemObject = "token"
)

// IsMachine reports whether the subject is a node or a server.
func (o ProblemObject) IsMachine() bool { return o == ProblemNode || o == ProblemServer }

// Severity indicates how urgent a problem is.
type Severity string

const (
	SeverityError   Severity = "error"   // something is broken, or about to break
	SeverityWarning Severity = "warning" // something is waiting or at risk
)
