package api

import "context"

// PathReader tells which paths of a job's sites are slow or fail.
type PathReader interface {
	JobPaths(ctx context.Context, job string) (*Paths, error)
}

// Paths ranks the paths that visitors have asked for. Responses with the status 404 are left out.
type Paths struct {
	Slowest []PathTraffic `json:",omitempty"` // by P95
	Failing []PathTraffic `json:",omitempty"` // by Errors
	// MoreFailing is the number of paths with errors that Failing leaves out.
	MoreFailing int `json:",omitempty"`
	// The number of responses and of errors on all paths, including those that are not listed.
	Requests, Errors int64
	Notes            []string `json:",omitempty"` // what is missing, and why
}

// PathTraffic sums up the requests for one path on all edges.
type PathTraffic struct {
	Method   string
	Host     string  // as in Route.Host
	Path     string  // without the query; segments that look like IDs or tokens are replaced by ":id"
	Requests int64   // number of responses
	Errors   int64   // number of responses with a status of 500 or more
	P50, P95 float32 // estimated percentiles of the milliseconds until the response began
}
