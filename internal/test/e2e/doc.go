// Package e2e tests the real binary: separate processes on loopback addresses, a real Docker engine, and kill -9. It
// compares what the servers report with what Docker reports.
//
// The tests need root and the build tag "integration". They run side by side, each on machines of its own that are made
// of Linux namespaces and have their own Docker engines. With -v, the routing tests print the measured latencies. To
// run them at full length:
//
//	go test -tags integration,long ./internal/test/e2e -run TestRouting -v -timeout 1h -parallel 1
package e2e
