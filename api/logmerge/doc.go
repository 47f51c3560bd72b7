// Package logmerge reads the logs of a job's instances and merges them in timestamp order. It picks up instances that
// start later and resumes interrupted streams without repeating lines.
//
// The CLI uses this package with the HTTP API, so that the log stream survives the loss of a server. Servers use the
// package to serve GET /v1/jobs/{name}/logs. Nodes and servers use Merge to sort what a search has found.
package logmerge
