package api

// DoctorRequest contains the options for StatusReader.Diagnose.
type DoctorRequest struct {
	Ignore []string // names of checks to skip
}

// DoctorReport is the result of StatusReader.Diagnose.
type DoctorReport struct {
	Findings       []Problem // errors first; empty if the cluster is healthy
	Checks         int       // number of checks that ran
	Servers, Nodes int       // number of servers and nodes that responded
	// ImagesOmitted is the number of images that were not checked because of MaxImageChecks.
	ImagesOmitted int `json:",omitzero"`
}

// MaxImageChecks is the maximum number of images that a node checks for one diagnosis.
const MaxImageChecks = 32
