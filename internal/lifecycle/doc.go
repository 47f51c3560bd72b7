// Package lifecycle contains a property test for the entire task lifecycle. It uses the real state, scheduler,
// deployments and drains. The log, the leader and the nodes are simulated in a single goroutine, without I/O or
// waiting. A simulated day takes milliseconds, so the test can simulate thousands of days. When it finds a bug, add a
// regression test to the affected package.
//
//	go test -tags hashicorpmetrics ./internal/lifecycle -seeds 10000 -seed 2
package lifecycle
