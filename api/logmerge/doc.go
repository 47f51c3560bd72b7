// Package logmerge reads the logs of a job's instances and merges them in timestamp order. It picks up instances that
// start later and resumes interrupted streams without repeating lines.
//
// The CLI runs it against the HTTP API, so that it survives the loss of a server. Servers run it for
// GET /v1/jobs/{name}/logs.
package logmerge
