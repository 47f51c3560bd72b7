package rest

import (
	"context"

	"cube/api"
)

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

// SetEdgePermission implements api.Nodes.
func (c *Client) SetEdgePermission(ctx context.Context, node string, r api.EdgePermission,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/edge", node), r, w)
}
