package rest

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

func serveAccessPeer(methods map[string]CallFunc, p api.Peer, sender senderFunc) {
	serve(methods, methodLookupUser, fromServer(sender, p.LookupUser))
	serve(methods, methodCommitAudit, fromServer(sender, p.CommitAudit))
	serve(methods, methodAuditLines, fromServer(sender, p.AuditLines))
	serve(methods, methodRefusals, fromServer(sender, p.Refusals))
	serve(methods, methodVerifyAuditCopy, fromServer(sender, p.VerifyAuditCopy))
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
