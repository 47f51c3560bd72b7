package httpapi

import (
	"context"
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) certificateRoutes(service api.Certificates) []Route {
	return []Route{{
		Pattern: "GET /v1/certificates", summary: "List custom certificates",
		Capability: api.CapSecretUse, Scope: ScopeFiltered, Action: "certificate.list",
		handler: listAll(h, service.ListCertificates),
	}, {
		Pattern: "POST /v1/certificates/{name}", summary: "Set a custom certificate",
		Capability: api.CapSecretWrite, Scope: ScopeName, Action: "certificate.set",
		handler: writeBody("name", service.SetCertificate),
	}, {
		Pattern: "POST /v1/certificates/{name}/delete", summary: "Delete a custom certificate",
		Capability: api.CapSecretWrite, Scope: ScopeName, Action: "certificate.delete",
		signature: service.DeleteCertificate,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, service.DeleteCertificate(ctx, httpio.Param(r, "name"), m)
		}),
	}, {
		Pattern: "POST /v1/certificates/{name}/renew", summary: "Renew an automatic certificate",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "certificate.renew",
		signature: service.RenewCertificate,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, service.RenewCertificate(ctx, httpio.Param(r, "name"), m)
		}),
	}}
}
