package api

import "time"

// MaxAccessLog is the most requests that an edge remembers for one host of a job, and that a query returns.
const MaxAccessLog = 10_000

// AccessLogQuery selects the latest requests to a job's routes on one host.
type AccessLogQuery struct {
	Host   string // as in Route.Host
	Tail   int    // at most this many; 0 means MaxAccessLog
	Cursor string // from an earlier AccessLog, to get only what has happened since
}

// AccessLog lists requests, oldest first.
type AccessLog struct {
	Requests    []LoggedRequest
	Cursor      string
	Unreachable []string `json:",omitempty"` // names of the edge nodes whose requests are missing
}

// LoggedRequest is a request that an edge has answered. Long texts are shortened.
type LoggedRequest struct {
	Time      time.Time // when the response ended; increases with each request in an edge's log
	Edge      string    // node name
	Client    string    // the visitor's address, also behind trusted proxies
	Method    string
	Host      string
	Path      string // without the query, which often contains tokens
	Status    int    // HTTP status code
	Bytes     int64  // bytes of the response body, as sent
	Duration  time.Duration
	UserAgent string `json:",omitempty"`
}
