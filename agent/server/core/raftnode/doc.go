// Package raftnode runs a server's Raft node. It manages the data directory (log and snapshots), the transport, and the
// adapter that applies committed entries to the state machine. It knows nothing about jobs or client nodes.
//
// A data directory is permanently tied to one server. A marker file next to raft.db records the server's ID and applied
// index, which makes it possible to detect that raft.db was emptied, truncated or replaced. A server that has lost its
// votes or log entries must not participate in Raft, because committed entries could be lost.
package raftnode
