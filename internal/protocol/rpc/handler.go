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
	serve(methods, registerMethod(), fromNode(sender, d.Register))
	serve(methods, pollMethod(), fromNode(sender, d.Poll))
	serve(methods, followMethod(), fromNode(sender, d.Follow))
	serve(methods, peersMethod(), fromNode(sender, d.TunnelPeers))
	serve(methods, reportMethod(), fromNode(sender, d.Report))
	serve(methods, methodReportRefusals, fromNode(sender, d.ReportRefusals))
	serve(methods, methodReportRoutes, fromNode(sender, d.ReportRoutes))
	serve(methods, imagesMethod(), fromNode(sender, d.NeededImages))
	serve(methods, methodPurgedJobs, fromNode(sender, d.PurgedJobs))
	serve(methods, secretsMethod(), fromNode(sender, d.AllocationSecrets))
	serveToServers(methods, sessionsMethod(), sender, p.Sessions)
	serveToServers(methods, methodServerFacts, sender, p.ServerFacts)
	serveToServers(methods, enrollMethod(), sender, p.Enroll)
	serveToServers(methods, admitMethod(), sender, p.Admit)
	serveToServers(methods, deliverMethod(), sender, p.Deliver)
	serveToServers(methods, methodDeliverRefusals, sender, p.DeliverRefusals)
	serveToServers(methods, methodDeliverRoutes, sender, p.DeliverRoutes)
	serveToServers(methods, methodClocks, sender, p.Clocks)
	serveToServers(methods, methodLastGrant, sender, p.LastGrant)
	return func(ctx context.Context, method string, body []byte) ([]byte, error) {
		f, ok := methods[method]
		if !ok {
			return nil, api.Errorf(api.CodeNotFound,
				"unknown internal call %.40q: this server may be running an older version than the caller", method)
		}
		return f(ctx, method, body)
	}
}

// fromNode rejects calls that do not come from the node named in the request, and sanitizes the others.
func fromNode[In nodeRequest, Out any](sender senderFunc,
	f func(context.Context, In) (*Out, error)) func(context.Context, In) (*Out, error) {
	return func(ctx context.Context, in In) (*Out, error) {
		role, id := sender(ctx)
		isNode := role == api.RoleClient && id != ""
		if !isNode || in.sender() != id {
			return nil, wrongNodeError(role, id, in.sender())
		}
		if err := in.sanitize(); err != nil {
			return nil, err
		}
		return f(ctx, in)
	}
}

func wrongNodeError(role api.Role, id, node string) *api.Error {
	return api.Errorf(api.CodeForbidden,
		"%s %.32s made a request for node %.32s, but nodes can only make requests for themselves", role, id, node)
}

// serveToServers is like serve, but rejects calls that do not come from a server, without decoding them.
func serveToServers[In, Out any](methods map[string]CallFunc, m method[In, Out], sender senderFunc,
	f handlerFunc[In, Out]) {
	serve(methods, m, f)
	next := methods[m.name]
	methods[m.name] = func(ctx context.Context, name string, body []byte) ([]byte, error) {
		if role, id := sender(ctx); role != api.RoleServer {
			return nil, api.Errorf(api.CodeForbidden, "%s %.32s made an internal call that only servers can make",
				role, id)
		}
		return next(ctx, name, body)
	}
}

func serveAccessPeer(methods map[string]CallFunc, p Peer, sender senderFunc) {
	serveToServers(methods, methodLookupUser, sender, p.LookupUser)
	serveToServers(methods, methodCommitAudit, sender, p.CommitAudit)
	serveToServers(methods, methodAuditLines, sender, p.AuditLines)
	serveToServers(methods, methodRefusals, sender, p.Refusals)
	serveToServers(methods, methodVerifyAuditCopy, sender, p.VerifyAuditCopy)
}

func serveRestartPeer(methods map[string]CallFunc, p Peer, sender senderFunc) {
	serveToServers(methods, methodGrantRestartLock, sender, p.GrantRestartLock)
	serveToServers(methods, methodProgress, sender, p.Progress)
}
