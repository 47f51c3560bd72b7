package rpc

import (
	"context"

	"cube/api"
)

// senderFunc extracts the calling agent's role and ID from an RPC's context.
type senderFunc = func(context.Context) (api.Role, string)

// NewHandler returns the server-side handler for RPCs from other agents. Nodes can make calls only on their own
// behalf, and some methods are restricted to servers.
func NewHandler(d Dispatcher, p Peer, sender senderFunc) CallFunc {
	methods := make(map[string]CallFunc)
	serveAccessPeer(methods, p, sender)
	serveRestartPeer(methods, p, sender)
	registering := func(in *Registration) string {
		if in.Node == nil {
			return ""
		}
		return in.Node.ID
	}
	serve(methods, registerMethod(), fromNode(sender, registering, d.Register))
	serve(methods, pollMethod(), fromNode(sender, func(in *PollRequest) string { return in.Node }, d.Poll))
	serve(methods, followMethod(), fromNode(sender, func(in *FollowRequest) string { return in.Node }, d.Follow))
	serve(methods, reportMethod(), fromNode(sender, func(in *Report) string { return in.Node }, d.Report))
	serve(methods, imagesMethod(), fromNode(sender, func(in *ImageQuery) string { return in.Node }, d.NeededImages))
	serve(methods, secretsMethod(),
		fromNode(sender, func(in *SecretQuery) string { return in.Node }, d.AllocationSecrets))
	serve(methods, sessionsMethod(), fromServer(sender, p.Sessions))
	serve(methods, methodClocks, fromServer(sender, p.Clocks))
	serve(methods, methodServerFacts, fromServer(sender, p.ServerFacts))
	serve(methods, enrollMethod(), fromServer(sender, p.Enroll))
	serve(methods, admitMethod(), fromServer(sender, p.Admit))
	serve(methods, deliverMethod(), fromServer(sender, p.Deliver))
	return func(ctx context.Context, method string, body []byte) ([]byte, error) {
		f, ok := methods[method]
		if !ok {
			return nil, api.Errorf(api.CodeNotFound,
				"unknown internal call %.40q: this server may be running an older version than the caller", method)
		}
		return f(ctx, method, body)
	}
}

// fromNode rejects calls that do not come from the node named in the request.
func fromNode[In, Out any](sender senderFunc, node func(*In) string, f handlerFunc[In, Out]) handlerFunc[In, Out] {
	return func(ctx context.Context, in *In) (*Out, error) {
		if role, id := sender(ctx); role != api.RoleClient || node(in) != id {
			return nil, wrongNodeError(role, id, node(in))
		}
		return f(ctx, in)
	}
}

func wrongNodeError(role api.Role, id, node string) *api.Error {
	return api.Errorf(api.CodeForbidden,
		"%s %.32s made a request for node %.32s, but nodes can only make requests for themselves", role, id, node)
}

// fromServer rejects calls that do not come from a server.
func fromServer[In, Out any](sender senderFunc, f handlerFunc[In, Out]) handlerFunc[In, Out] {
	return func(ctx context.Context, in *In) (*Out, error) {
		if role, id := sender(ctx); role != api.RoleServer {
			return nil, api.Errorf(api.CodeForbidden, "%s %.32s made an internal call that only servers can make",
				role, id)
		}
		return f(ctx, in)
	}
}

func serveAccessPeer(methods map[string]CallFunc, p Peer, sender senderFunc) {
	serve(methods, methodLookupUser, fromServer(sender, p.LookupUser))
	serve(methods, methodCommitAudit, fromServer(sender, p.CommitAudit))
	serve(methods, methodAuditLines, fromServer(sender, p.AuditLines))
	serve(methods, methodRefusals, fromServer(sender, p.Refusals))
	serve(methods, methodVerifyAuditCopy, fromServer(sender, p.VerifyAuditCopy))
}

func serveRestartPeer(methods map[string]CallFunc, p Peer, sender senderFunc) {
	serve(methods, methodGrantRestartLock, fromServer(sender, p.GrantRestartLock))
	serve(methods, methodProgress, fromServer(sender, p.Progress))
}
