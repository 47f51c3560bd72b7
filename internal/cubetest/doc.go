// Package cubetest runs whole clusters in one process. The agents are real, with real HTTP, sessions, Raft and gossip.
// In a bubble with virtual time (see memnet.Bubble), a minute of cluster time takes a fraction of a second.
//
// Only the network (memnet), the containers (driver/fake) and the time are simulated. Raft's log and the state files of
// the clients are on disk. Tests with separate processes, Docker and kill -9 are in internal/e2e.
package cubetest
