package api

import "strings"

// Problem is something that needs attention: a fault in the cluster's status, a warning about a task file, or a finding
// of the doctor. Problems are computed on demand and never stored.
type Problem struct {
	// Kind and Name identify the object. Name is empty if the problem concerns all servers, and both are if it has
	// Subjects.
	Kind     ProblemKind
	Name     string
	Severity Severity
	Summary  string // what is wrong, such as "1 of 3 instances not placed"
	Reason   string // the cause, or why it matters, in full sentences; may be empty
	// Hint says how to fix it, in full sentences. Commands are in single quotes. Subjects may have their own.
	Hint     string           `json:",omitempty"`
	Check    string           `json:",omitempty"` // the check that found it, such as "clock"
	Subjects []ProblemSubject `json:",omitempty"` // sorted by name
}

// Line returns the summary, the reason and the hint as one line, without a final period.
func (p Problem) Line() string {
	rest := strings.TrimSpace(p.Reason + " " + p.Hint)
	if rest == "" {
		return p.Summary
	}
	return p.Summary + ". " + strings.TrimSuffix(rest, ".")
}

// Same reports whether two problems say the same about the same object.
func (p Problem) Same(o Problem) bool {
	return p.Kind == o.Kind && p.Name == o.Name && p.Line() == o.Line()
}

// ProblemSubject is one of several machines, jobs, routes, images or tokens that have the same problem.
type ProblemSubject struct {
	Name   string // empty for the whole cluster
	Detail string `json:",omitempty"` // what was observed
	Hint   string `json:",omitempty"`
}

// ProblemKind is the kind of object that has a problem.
type ProblemKind string

const (
	ProblemServer    ProblemKind = "server"
	ProblemJob       ProblemKind = "job"
	ProblemNode      ProblemKind = "node"
	ProblemVolume    ProblemKind = "volume"
	ProblemRoute     ProblemKind = "route"
	ProblemNamespace ProblemKind = "namespace"
)

// Severity indicates how urgent a problem is.
type Severity string

const (
	SeverityError   Severity = "error"   // something is broken, or about to break
	SeverityWarning Severity = "warning" // something is waiting or at risk
)
