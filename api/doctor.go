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
	Findings       []Problem // errors first; empty if the cluster is healthy
	Checks         int       // number of checks that ran
	Servers, Nodes int       // number of servers and nodes that responded
	// ImagesOmitted is the number of images that were not checked because of MaxImageChecks.
	ImagesOmitted int `json:",omitzero"`
}
