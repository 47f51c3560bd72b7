// Package cubetest runs entire clusters in a single process. The agents are real and use real HTTP, sessions, Raft and
// gossip. Inside a synctest bubble (see memnet.Bubble), time is virtual, so a minute of cluster time passes in a
// fraction of a second.
//
// Only the network (memnet), containers (driver/fake) and clock are simulated. The Raft log and client state files are
// real files. See internal/test/e2e for tests that use separate processes, Docker and kill -9.
//
// New starts a cluster that a test uses like a user, through the API. The tests of a server's subsystems start with
// Empty instead. They add Servers, whose subsystems they call directly, and FakeNodes, which only do what a test says.
package cubetest
