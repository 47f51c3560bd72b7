package rpc

import (
	"context"
	"time"

	"cube/api"
	"cube/internal/model"
)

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
	// DeliverRefusals forwards a node's refusals.
	DeliverRefusals(ctx context.Context, r *RefusalReport) (*struct{}, error)
	// DeliverRoutes forwards an edge's failing routes.
	DeliverRoutes(ctx context.Context, r *RouteReport) (*struct{}, error)
	// ServerFacts collects the server's machine facts for StatusReader.Diagnose. Any server can handle this call.
	ServerFacts(ctx context.Context, in *model.ServerFactsRequest) (*model.MachineFacts, error)
	// Clocks reads the server's clocks. Any server can handle this call.
	Clocks(ctx context.Context, _ *struct{}) (*Clocks, error)
	// LastGrant says when the server last granted one of some leases. Any server can handle this call.
	LastGrant(ctx context.Context, q *GrantQuery) (*LastGrant, error)
	// Admit forwards a new machine's request to join.
	Admit(ctx context.Context, a *model.Applicant) (*model.JoinAnswer, error)
}

// AccessPeer contains the server-to-server RPCs for access control and auditing. CommitAudit must be sent to the
// leader, but any server can handle the other calls.
type AccessPeer interface {
	// LookupUser finds an account on the server's machine by name or user ID.
	LookupUser(ctx context.Context, name *string) (*model.LocalUser, error)
	// CommitAudit adds an entry to the audit log and returns the new head.
	CommitAudit(ctx context.Context, e *api.AuditEntry) (*api.AuditHead, error)
	// AuditLines returns the next batch of lines from the server's audit files, starting after the given Seq.
	AuditLines(ctx context.Context, after *uint64) (*[]string, error)
	// Refusals returns the requests that the server has denied.
	Refusals(ctx context.Context, q *api.AuditQuery) (*api.AuditPage, error)
	// VerifyAuditCopy checks the server's audit files, which must include the given head.
	VerifyAuditCopy(ctx context.Context, head *api.AuditHead) (*api.AuditCopy, error)
}

// ReportBatch groups reports received from multiple nodes at about the same time.
type ReportBatch struct{ Reports []Report }

// ReportBatchAnswer contains the outcome of each report, in the same order as the batch.
type ReportBatchAnswer struct{ Answers []ReportOutcome }

// ReportOutcome holds either the response to a report or the reason the report was rejected.
type ReportOutcome struct {
	ReportAnswer
	Refused *api.Error // nil if the report was accepted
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
	Load        *api.NodeLoad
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

// RestartPeer contains the server-to-server RPCs for the restart lock.
type RestartPeer interface {
	// GrantRestartLock forwards a Servers.AcquireRestartLock call to the leader.
	GrantRestartLock(ctx context.Context, r *RestartLockRequest) (*api.RestartLock, error)
	// Progress waits briefly for the server to apply the log up to the given index, then returns the last applied
	// index. Any server can handle this call.
	Progress(ctx context.Context, index *uint64) (*model.ServerProgress, error)
}

// RestartLockRequest asks the leader for the restart lock on behalf of a user.
type RestartLockRequest struct {
	Server string // Raft ID
	Boot   uint64 // see ServerProgress
	Who    string
	Audit  *api.AuditEntry `json:",omitempty"`
}

// RPC methods for AccessPeer.
var (
	methodLookupUser      = newJSONMethod[string, model.LocalUser]("lookup-user")
	methodCommitAudit     = newJSONMethod[api.AuditEntry, api.AuditHead]("commit-audit")
	methodAuditLines      = newJSONMethod[uint64, []string]("audit-lines")
	methodRefusals        = newJSONMethod[api.AuditQuery, api.AuditPage]("refusals")
	methodVerifyAuditCopy = newJSONMethod[api.AuditHead, api.AuditCopy]("verify-audit")
)

// RPC methods for RestartPeer.
var (
	methodGrantRestartLock = newJSONMethod[RestartLockRequest, api.RestartLock]("grant-restart-lock")
	methodProgress         = newJSONMethod[uint64, model.ServerProgress]("progress")
)

// Clocks holds one reading of a server's clocks.
type Clocks struct {
	Machine time.Time // the wall clock
	Cluster time.Time // the server's copy of the cluster's time
	Leading bool      // the server leads, so others can copy Cluster
}

var methodClocks = newJSONMethod[struct{}, Clocks]("clocks")

func (p peer) Clocks(ctx context.Context, in *struct{}) (*Clocks, error) {
	return methodClocks.call(ctx, p.call, in)
}

var methodServerFacts = newJSONMethod[model.ServerFactsRequest, model.MachineFacts]("server-facts")

func (p peer) ServerFacts(ctx context.Context, in *model.ServerFactsRequest) (*model.MachineFacts, error) {
	return methodServerFacts.call(ctx, p.call, in)
}

func (p peer) GrantRestartLock(ctx context.Context, in *RestartLockRequest) (*api.RestartLock, error) {
	return methodGrantRestartLock.call(ctx, p.call, in)
}

func (p peer) Progress(ctx context.Context, in *uint64) (*model.ServerProgress, error) {
	return methodProgress.call(ctx, p.call, in)
}

// peer implements Peer over a session.
type peer struct{ call CallFunc }

// NewPeer returns a client for the remote end of a server-to-server session.
func NewPeer(call CallFunc) Peer { return peer{call} }

func (p peer) Sessions(ctx context.Context, r *SessionReport) (*SessionAnswer, error) {
	return sessionsMethod().call(ctx, p.call, r)
}

func (p peer) Enroll(ctx context.Context, r *Registration) (*RegistrationAnswer, error) {
	return enrollMethod().call(ctx, p.call, r)
}

func (p peer) Deliver(ctx context.Context, r *ReportBatch) (*ReportBatchAnswer, error) {
	return deliverMethod().call(ctx, p.call, r)
}

func (p peer) Admit(ctx context.Context, a *model.Applicant) (*model.JoinAnswer, error) {
	return admitMethod().call(ctx, p.call, a)
}

func (p peer) LookupUser(ctx context.Context, in *string) (*model.LocalUser, error) {
	return methodLookupUser.call(ctx, p.call, in)
}

func (p peer) CommitAudit(ctx context.Context, in *api.AuditEntry) (*api.AuditHead, error) {
	return methodCommitAudit.call(ctx, p.call, in)
}

func (p peer) AuditLines(ctx context.Context, in *uint64) (*[]string, error) {
	return methodAuditLines.call(ctx, p.call, in)
}

func (p peer) Refusals(ctx context.Context, in *api.AuditQuery) (*api.AuditPage, error) {
	return methodRefusals.call(ctx, p.call, in)
}

func (p peer) VerifyAuditCopy(ctx context.Context, in *api.AuditHead) (*api.AuditCopy, error) {
	return methodVerifyAuditCopy.call(ctx, p.call, in)
}
