// Package lifecycle contains a property test for the entire task lifecycle. The test runs the real state, scheduler,
// deployment and drain code. The log, the leader and the nodes are simulated in a single goroutine that never sleeps or
// does I/O. A simulated day takes milliseconds, so one run can cover thousands of days. If the test finds a bug, add a
// regression test to the affected package.
//
//	go test ./internal/test/lifecycle -rapid.checks 10000
package lifecycle
