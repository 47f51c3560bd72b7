package api

import "context"

// Peer is the server-to-server API for everything other than Raft and forwarded user requests. Servers that are not the
// leader return CodeNotLeader.
type Peer interface {
	AccessPeer
	RestartPeer
	// Sessions tells the leader which nodes have sessions with the sender.
	Sessions(ctx context.Context, r *SessionReport) (*SessionAnswer, error)
	// Enroll forwards a registration from a node connected to the calling server. A CodeNotLeader error guarantees that
	// nothing was written.
	Enroll(ctx context.Context, r *Registration) (*RegistrationAnswer, error)
	// Deliver forwards a batch of node reports. It commits the valid reports in order and returns once all have been
	// committed. It is safe to deliver the same batch twice.
	Deliver(ctx context.Context, r *ReportBatch) (*ReportBatchAnswer, error)
	// ServerFacts collects the server's machine facts for Doctor.Diagnose. Any server can handle this call.
	ServerFacts(ctx context.Context, _ *struct{}) (*MachineFacts, error)
	// Admit forwards a new machine's request to join.
	Admit(ctx context.Context, a *Applicant) (*JoinAnswer, error)
}

// AccessPeer contains the server-to-server RPCs for access control and auditing. CommitAudit must be sent to the
// leader, but any server can handle the other calls.
type AccessPeer interface {
	// LookupUser finds an account on the server's machine by name or user ID.
	LookupUser(ctx context.Context, name *string) (*LocalUser, error)
	// CommitAudit adds an entry to the audit log and returns the new head.
	CommitAudit(ctx context.Context, e *AuditEntry) (*AuditHead, error)
	// AuditLines returns the next batch of lines from the server's audit files, starting after the given Seq.
	AuditLines(ctx context.Context, after *uint64) (*[]string, error)
	// Refusals returns the requests that the server has denied.
	Refusals(ctx context.Context, q *AuditQuery) (*AuditPage, error)
	// VerifyAuditCopy checks the server's audit files, which must include the given head.
	VerifyAuditCopy(ctx context.Context, head *AuditHead) (*AuditCopy, error)
}

// ReportBatch groups reports received from multiple nodes at about the same time.
type ReportBatch struct{ Reports []Report }

// ReportBatchAnswer contains the outcome of each report, in the same order as the batch.
type ReportBatchAnswer struct{ Answers []ReportOutcome }

// ReportOutcome holds either the response to a report or the reason the report was rejected.
type ReportOutcome struct {
	ReportAnswer
	Refused *Error // nil if the report was accepted
}

// SessionReport tells the leader about a server's node sessions. The first report lists all sessions. Subsequent
// reports contain only changes and are ordered by Seq.
type SessionReport struct {
	Server string // Raft ID
	Boot   uint64 // Boot is a value that changes each time the server starts.
	Seq    uint64 // Seq is incremented with each report and is reset when the server restarts.
	Full   bool   // Full indicates that the Up field lists all sessions rather than just the changes.
	Up     []NodeSession
	Down   []NodeSession
}

type NodeSession struct {
	Node        string
	Incarnation uint64
	Load        *NodeLoad
	Edge        EdgeVersions `json:",omitzero"`
}

// EdgeVersions holds the versions of the Ingress and the CertificateSet that an edge is serving.
type EdgeVersions struct{ Ingress, Certificates uint64 }

// SessionAnswer is the response to a SessionReport.
type SessionAnswer struct {
	Full bool // a report was missed, so the next one must be a full report
	// Share is the number of sessions each server would have under an even distribution, or 0 if not yet known.
	Share float64
	// None, if true, tells the server to shed all its sessions. It is used to keep the leader's load low.
	None bool
	// AvoidLeader is true if the leader is shedding its sessions.
	AvoidLeader bool
}
