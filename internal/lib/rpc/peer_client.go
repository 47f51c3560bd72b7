package rpc

import (
	"context"

	"cube/api"
)

// RPC methods for api.AccessPeer.
var (
	methodLookupUser      = newJSONMethod[string, api.LocalUser]("lookup-user")
	methodCommitAudit     = newJSONMethod[api.AuditEntry, api.AuditHead]("commit-audit")
	methodAuditLines      = newJSONMethod[uint64, []string]("audit-lines")
	methodRefusals        = newJSONMethod[api.AuditQuery, api.AuditPage]("refusals")
	methodVerifyAuditCopy = newJSONMethod[api.AuditHead, api.AuditCopy]("verify-audit")
)

// RPC methods for api.RestartPeer.
var (
	methodGrantRestartLock = newJSONMethod[api.RestartLockRequest, api.RestartLock]("grant-restart-lock")
	methodProgress         = newJSONMethod[uint64, api.ServerProgress]("progress")
)

var methodServerFacts = newJSONMethod[struct{}, api.MachineFacts]("server-facts")

func (p peer) ServerFacts(ctx context.Context, in *struct{}) (*api.MachineFacts, error) {
	return methodServerFacts.call(ctx, p.call, in)
}

func (p peer) GrantRestartLock(ctx context.Context, in *api.RestartLockRequest) (*api.RestartLock, error) {
	return methodGrantRestartLock.call(ctx, p.call, in)
}

func (p peer) Progress(ctx context.Context, in *uint64) (*api.ServerProgress, error) {
	return methodProgress.call(ctx, p.call, in)
}

// peer implements api.Peer over a session.
type peer struct{ call CallFunc }

// NewPeer returns a client for the remote end of a server-to-server session.
func NewPeer(call CallFunc) api.Peer { return peer{call} }

func (p peer) Sessions(ctx context.Context, r *api.SessionReport) (*api.SessionAnswer, error) {
	return sessionsMethod().call(ctx, p.call, r)
}

func (p peer) Enroll(ctx context.Context, r *api.Registration) (*api.RegistrationAnswer, error) {
	return enrollMethod().call(ctx, p.call, r)
}

func (p peer) Deliver(ctx context.Context, r *api.ReportBatch) (*api.ReportBatchAnswer, error) {
	return deliverMethod().call(ctx, p.call, r)
}

func (p peer) Admit(ctx context.Context, a *api.Applicant) (*api.JoinAnswer, error) {
	return admitMethod().call(ctx, p.call, a)
}

func (p peer) LookupUser(ctx context.Context, in *string) (*api.LocalUser, error) {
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
