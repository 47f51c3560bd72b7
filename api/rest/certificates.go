package rest

import (
	"context"

	"cube/api"
)

// ListCertificates returns the custom certificates visible to the caller, sorted by name.
func (c *Client) ListCertificates(ctx context.Context, q api.Query) ([]*api.Certificate, api.ReadMeta, error) {
	return get[[]*api.Certificate](ctx, c, "/v1/certificates", q)
}

// SetCertificate creates or replaces a custom certificate. The certificate must cover the hosts of all routes that use
// it.
func (c *Client) SetCertificate(ctx context.Context, name string, r api.CertificateRequest,
	w api.WriteMeta) (*api.Certificate, error) {
	return post[*api.Certificate](ctx, c, expand("/v1/certificates/{name}", name), r, w)
}

// DeleteCertificate deletes a custom certificate. It returns [api.CodeConflict] if a route uses the certificate.
func (c *Client) DeleteCertificate(ctx context.Context, name string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/certificates/{name}/delete", name), struct{}{}, w)
	return err
}

// RenewCertificate requests a new automatic certificate for a host. It doesn't wait for the result.
func (c *Client) RenewCertificate(ctx context.Context, host string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/certificates/{name}/renew", host), struct{}{}, w)
	return err
}

// SetEdgePermission sets whether a node may receive private keys. See [api.MemberKey.Edge].
func (c *Client) SetEdgePermission(ctx context.Context, node string, r api.EdgePermission,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/edge", node), r, w)
}
