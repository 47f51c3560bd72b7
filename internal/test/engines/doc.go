// Package engines tests the real binary against several versions of Docker and Podman. Each engine runs in its own
// container, next to an agent. The tests take too long for CI, so they have a build tag:
//
//	make test-long PARTS=scenarios ONLY=engines
package engines
