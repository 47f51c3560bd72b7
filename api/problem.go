package api

// MaxProblems is the maximum number of problems in a ClusterStatus.
const MaxProblems = 20

// Problem is something in the cluster that needs attention. Problems are computed on demand and never stored. Each
// object has at most one.
type Problem struct {
	Kind ProblemKind
	// Name is the name of the job, node, server or route. It is empty if the problem concerns all servers.
	Name     string
	Severity Severity
	Summary  string // what is wrong, such as "1 of 3 instances not placed"
	Reason   string // the cause, in full sentences
	Hint     string `json:",omitempty"` // how to fix it, in full sentences; commands are in single quotes
}

// ProblemKind is the kind of object that has a problem.
type ProblemKind string

const (
	ProblemServer ProblemKind = "server"
	ProblemJob    ProblemKind = "job"
	ProblemNode   ProblemKind = "node"
	ProblemRoute  ProblemKind = "route"
)

// Severity indicates how urgent a problem is.
type Severity string

const (
	SeverityError   Severity = "error"   // something that should be running is not
	SeverityWarning Severity = "warning" // something is waiting or at risk
)
