package server

import (
	"context"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// NodeCalls passes each call from nodes to the subsystem that answers it.
func (s *Server) NodeCalls() rpc.Dispatcher { return nodeCalls{s} }

type nodeCalls struct{ server *Server }

func (c nodeCalls) Register(ctx context.Context, in *rpc.Registration) (*rpc.RegistrationAnswer, error) {
	return c.server.Dispatcher.Register(ctx, in)
}

func (c nodeCalls) Poll(ctx context.Context, in *rpc.PollRequest) (*rpc.PollAnswer, error) {
	return c.server.Dispatcher.Poll(ctx, in)
}

func (c nodeCalls) Follow(ctx context.Context, in *rpc.FollowRequest) (*rpc.RoutingUpdate, error) {
	return c.server.Ingress.Follow(ctx, in)
}

func (c nodeCalls) TunnelPeers(ctx context.Context, in *rpc.PeersRequest) (*rpc.PeersUpdate, error) {
	return c.server.Dispatcher.TunnelPeers(ctx, in)
}

func (c nodeCalls) Report(ctx context.Context, in *rpc.Report) (*rpc.ReportAnswer, error) {
	return c.server.Dispatcher.Report(ctx, in)
}

func (c nodeCalls) ReportRefusals(ctx context.Context, in *rpc.RefusalReport) (*rpc.RefusalAnswer, error) {
	return c.server.Refusals.ReportRefusals(ctx, in)
}

func (c nodeCalls) ReportRoutes(ctx context.Context, in *rpc.RouteReport) (*struct{}, error) {
	return c.server.RouteHealth.ReportRoutes(ctx, in)
}

func (c nodeCalls) NeededImages(ctx context.Context, in *rpc.ImageQuery) (*rpc.ImageAnswer, error) {
	return c.server.Images.NeededImages(ctx, in)
}

func (c nodeCalls) PurgedJobs(ctx context.Context, in *rpc.PurgeQuery) (*rpc.PurgeAnswer, error) {
	return c.server.LogSearch.PurgedJobs(ctx, in)
}

func (c nodeCalls) AllocationSecrets(ctx context.Context, in *rpc.SecretQuery) (*rpc.SecretAnswer, error) {
	return c.server.Secrets.AllocationSecrets(ctx, in)
}

// PeerCalls passes each call from other servers to the subsystem that answers it.
func (s *Server) PeerCalls() rpc.Peer { return peerCalls{s} }

type peerCalls struct{ server *Server }

func (c peerCalls) Sessions(ctx context.Context, in *rpc.SessionReport) (*rpc.SessionAnswer, error) {
	return c.server.Dispatcher.Sessions(ctx, in)
}

func (c peerCalls) Enroll(ctx context.Context, in *rpc.Registration) (*rpc.RegistrationAnswer, error) {
	return c.server.Dispatcher.Enroll(ctx, in)
}

func (c peerCalls) Deliver(ctx context.Context, in *rpc.ReportBatch) (*rpc.ReportBatchAnswer, error) {
	return c.server.Dispatcher.Deliver(ctx, in)
}

func (c peerCalls) DeliverRefusals(ctx context.Context, in *rpc.RefusalReport) (*struct{}, error) {
	return c.server.Refusals.DeliverRefusals(ctx, in)
}

func (c peerCalls) DeliverRoutes(ctx context.Context, in *rpc.RouteReport) (*struct{}, error) {
	return c.server.RouteHealth.DeliverRoutes(ctx, in)
}

func (c peerCalls) ServerFacts(ctx context.Context, in *model.ServerFactsRequest) (*model.MachineFacts, error) {
	return c.server.Status.ServerFacts(ctx, in)
}

func (c peerCalls) Clocks(ctx context.Context, in *struct{}) (*rpc.Clocks, error) {
	return c.server.Clock.Clocks(ctx, in)
}

func (c peerCalls) LastGrant(ctx context.Context, in *rpc.GrantQuery) (*rpc.LastGrant, error) {
	return c.server.Leases.LastGrant(ctx, in)
}

func (c peerCalls) Admit(ctx context.Context, in *model.Applicant) (*model.JoinAnswer, error) {
	return c.server.Membership.Admit(ctx, in)
}

func (c peerCalls) LookupUser(ctx context.Context, in *string) (*model.LocalUser, error) {
	return c.server.Access.LookupUser(ctx, in)
}

func (c peerCalls) CommitAudit(ctx context.Context, in *api.AuditEntry) (*api.AuditHead, error) {
	return c.server.Audit.CommitAudit(ctx, in)
}

func (c peerCalls) AuditLines(ctx context.Context, in *uint64) (*[]string, error) {
	return c.server.Audit.AuditLines(ctx, in)
}

func (c peerCalls) Refusals(ctx context.Context, in *api.AuditQuery) (*api.AuditPage, error) {
	return c.server.Audit.Refusals(ctx, in)
}

func (c peerCalls) VerifyAuditCopy(ctx context.Context, in *api.AuditHead) (*api.AuditCopy, error) {
	return c.server.Audit.VerifyAuditCopy(ctx, in)
}

func (c peerCalls) GrantRestartLock(ctx context.Context, in *rpc.RestartLockRequest) (*api.RestartLock, error) {
	return c.server.Membership.GrantRestartLock(ctx, in)
}

func (c peerCalls) Progress(ctx context.Context, in *uint64) (*model.ServerProgress, error) {
	return c.server.Membership.Progress(ctx, in)
}
