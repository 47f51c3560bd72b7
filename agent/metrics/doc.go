// Package metrics turns the plain numbers of a server and a client into Prometheus series. All names and labels of
// metrics are defined here.
package metrics
