// Package core groups what every other subsystem of the server builds on: the replicated state and Raft, the other
// servers, the cluster's time and keys, the audit log, and the sessions of nodes. Start reading at package replica.
//
// It imports none of the server's other groups.
package core
