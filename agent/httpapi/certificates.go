package httpapi

import (
	"context"
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) certificateRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/certificates", summary: "List custom certificates",
		Capability: api.CapSecretUse, Scope: ScopeFiltered, Action: "certificate.list",
		handler: listAll(h, h.cluster.ListCertificates),
	}, {
		Pattern: "POST /v1/certificates/{name}", summary: "Set a custom certificate",
		Capability: api.CapSecretWrite, Scope: ScopeName, Action: "certificate.set",
		handler: writeBody("name", h.cluster.SetCertificate),
	}, {
		Pattern: "POST /v1/certificates/{name}/delete", summary: "Delete a custom certificate",
		Capability: api.CapSecretWrite, Scope: ScopeName, Action: "certificate.delete",
		signature: api.Cluster.DeleteCertificate,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, h.cluster.DeleteCertificate(ctx, httpio.Param(r, "name"), m)
		}),
	}, {
		Pattern: "POST /v1/certificates/{name}/renew", summary: "Renew an automatic certificate",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "certificate.renew",
		signature: api.Cluster.RenewCertificate,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, h.cluster.RenewCertificate(ctx, httpio.Param(r, "name"), m)
		}),
	}, {
		Pattern: "POST /v1/nodes/{id}/edge", summary: "Set whether a node receives HTTPS keys",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.edge", extendsAccess: true,
		handler: writeBody("id", h.cluster.SetEdgePermission),
	}}
}
