package api

import "context"

// Peer is the server-to-server API for everything other than Raft and forwarded user requests. Servers that are not the
// leader return CodeNotLeader.
type Peer interface {
	// Sessions tells the leader which nodes have sessions with the sender.
	Sessions(ctx context.Context, r *SessionReport) (*SessionAnswer, error)
	// Enroll forwards the registration of a node that is connected to the calling server. If it returns CodeNotLeader,
	// nothing was written.
	Enroll(ctx context.Context, r *Registration) (*RegistrationAnswer, error)
	// Deliver forwards a batch of node reports. It returns once all valid reports are committed, in the order of the
	// batch. Delivering a batch twice is safe.
	Deliver(ctx context.Context, r *ReportBatch) (*ReportBatchAnswer, error)
}

// ReportBatch contains the reports that several nodes sent at about the same time.
type ReportBatch struct{ Reports []Report }

// ReportBatchAnswer contains the outcome of each report, in the same order.
type ReportBatchAnswer struct{ Answers []ReportOutcome }

// ReportOutcome is the response to a report, or the reason why it was rejected.
type ReportOutcome struct {
	ReportAnswer
	Refused *Error // nil if the report was accepted
}

// SessionReport tells the leader about a server's node sessions. The first report contains all sessions. Later reports
// only contain changes, and are ordered by Seq.
type SessionReport struct {
	Server string // Raft ID
	Boot   uint64 // changes each time the server starts
	Seq    uint64 // increases by one with each report, and starts over when Boot changes
	Full   bool   // Up is a complete list rather than a delta
	Up     []NodeSession
	Down   []NodeSession
}

type NodeSession struct {
	Node        string
	Incarnation uint64
	Load        *NodeLoad
}

// SessionAnswer is the response to a SessionReport.
type SessionAnswer struct {
	Full bool // a report was missed, so the next one must be a full report
	// Share is the number of sessions that each server would have if they were evenly distributed; 0 if not known yet.
	Share float64
	// None tells the server to shed all its sessions. It is set for the leader, to keep its load low.
	None bool
}
