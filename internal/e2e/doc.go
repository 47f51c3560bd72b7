// Package e2e tests the real binary: separate processes on loopback addresses, a real Docker engine, and kill -9. It
// compares what the servers report with what Docker reports.
//
// The routing tests run on machines made of Linux namespaces, each with its own Docker engine. With -v, they print the
// measured latencies. To run the long tests at full length:
//
//	go test ./internal/e2e -run TestRouting -v -timeout 1h -full
//
// 'make test-long' runs the other tests that have a full size.
package e2e
