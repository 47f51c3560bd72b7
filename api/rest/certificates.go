package rest

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) certificateRoutes(r *router) {
	r.handle(routeCerts, listAll(h, h.cluster.ListCertificates))
	r.handle(routeSetCert, writeBody("name", h.cluster.SetCertificate))
	r.handle(routeDeleteCert, write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
		return struct{}{}, h.cluster.DeleteCertificate(ctx, param(r, "name"), m)
	}))
	r.handle(routeRenewCert, write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
		return struct{}{}, h.cluster.RenewCertificate(ctx, param(r, "name"), m)
	}))
	r.handle(routeAllowEdge, writeBody("id", h.cluster.SetEdgePermission))
}

// ListCertificates implements api.Certificates.
func (c *Client) ListCertificates(ctx context.Context, q api.Query) ([]*api.Certificate, api.ReadMeta, error) {
	return get[[]*api.Certificate](ctx, c, routeCerts.path(), q)
}

// SetCertificate implements api.Certificates.
func (c *Client) SetCertificate(ctx context.Context, name string, r api.CertificateRequest,
	w api.WriteMeta) (*api.Certificate, error) {
	return post[*api.Certificate](ctx, c, routeSetCert.path(name), r, w)
}

// DeleteCertificate implements api.Certificates.
func (c *Client) DeleteCertificate(ctx context.Context, name string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, routeDeleteCert.path(name), struct{}{}, w)
	return err
}

// RenewCertificate implements api.Certificates.
func (c *Client) RenewCertificate(ctx context.Context, host string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, routeRenewCert.path(host), struct{}{}, w)
	return err
}

// SetEdgePermission implements api.Certificates.
func (c *Client) SetEdgePermission(ctx context.Context, node string, r api.EdgePermission,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, routeAllowEdge.path(node), r, w)
}
