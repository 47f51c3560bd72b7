package api

import "context"

// Doctor is the API for finding problems before they cause an outage.
type Doctor interface {
	// Diagnose collects facts from all servers and nodes and runs checks against them. It is read-only, works without a
	// leader, and can take up to a minute. It returns CodeInvalid if the request names an unknown check.
	Diagnose(ctx context.Context, r DoctorRequest) (*DoctorReport, error)
}

// DoctorRequest contains the options for Doctor.Diagnose.
type DoctorRequest struct {
	Ignore []string // names of checks to skip
}

// DoctorReport is the result of Doctor.Diagnose.
type DoctorReport struct {
	Findings       []Finding // errors first; empty if the cluster is healthy
	Checks         int       // number of checks that ran
	Servers, Nodes int       // number of servers and nodes that responded
	// ImagesOmitted is the number of images that were not checked because of MaxImageChecks.
	ImagesOmitted int `json:",omitzero"`
}

// Finding describes a problem and lists the objects it affects.
type Finding struct {
	Check    string   // name of the check, such as "disk"
	Severity Severity // SeverityError if something is broken or about to break
	Summary  string   // what is wrong, in one line
	Reason   string   `json:",omitempty"` // why the problem matters, in full sentences
	// Fix explains how to resolve the problem, in full sentences. Commands are in single quotes. If the subjects need
	// different fixes, Fix is empty and each subject has its own.
	Fix      string           `json:",omitempty"`
	Subjects []FindingSubject // sorted by name
}

// FindingSubject is a machine, job, route, image or token that a finding applies to.
type FindingSubject struct {
	Name   string // empty if the finding applies to the whole cluster
	Detail string `json:",omitempty"` // what was observed
	Fix    string `json:",omitempty"`
}
