package rest

import (
	"context"
	"net/http"

	"cube/api"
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
			return struct{}{}, h.cluster.DeleteCertificate(ctx, param(r, "name"), m)
		}),
	}, {
		Pattern: "POST /v1/certificates/{name}/renew", summary: "Renew an automatic certificate",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "certificate.renew",
		signature: api.Cluster.RenewCertificate,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, h.cluster.RenewCertificate(ctx, param(r, "name"), m)
		}),
	}, {
		Pattern: "POST /v1/nodes/{id}/edge", summary: "Set whether a node receives HTTPS keys",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.edge", extendsAccess: true,
		handler: writeBody("id", h.cluster.SetEdgePermission),
	}}
}

// ListCertificates implements api.Certificates.
func (c *Client) ListCertificates(ctx context.Context, q api.Query) ([]*api.Certificate, api.ReadMeta, error) {
	return get[[]*api.Certificate](ctx, c, "/v1/certificates", q)
}

// SetCertificate implements api.Certificates.
func (c *Client) SetCertificate(ctx context.Context, name string, r api.CertificateRequest,
	w api.WriteMeta) (*api.Certificate, error) {
	return post[*api.Certificate](ctx, c, expand("/v1/certificates/{name}", name), r, w)
}

// DeleteCertificate implements api.Certificates.
func (c *Client) DeleteCertificate(ctx context.Context, name string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/certificates/{name}/delete", name), struct{}{}, w)
	return err
}

// RenewCertificate implements api.Certificates.
func (c *Client) RenewCertificate(ctx context.Context, host string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/certificates/{name}/renew", host), struct{}{}, w)
	return err
}

// SetEdgePermission implements api.Certificates.
func (c *Client) SetEdgePermission(ctx context.Context, node string, r api.EdgePermission,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/edge", node), r, w)
}
