package rest

import (
	"context"

	"cube/api"
)

// ListNamespaces implements api.Namespaces.
func (c *Client) ListNamespaces(ctx context.Context, q api.Query) ([]*api.Namespace, api.ReadMeta, error) {
	return get[[]*api.Namespace](ctx, c, "/v1/namespaces", q)
}

// Namespace implements api.Namespaces.
func (c *Client) Namespace(ctx context.Context, name string, q api.Query) (*api.Namespace, api.ReadMeta, error) {
	return get[*api.Namespace](ctx, c, expand("/v1/namespaces/{name}", name), q)
}

// SetQuota implements api.Namespaces.
func (c *Client) SetQuota(ctx context.Context, name string, change api.Quota, w api.WriteMeta) (*api.Namespace, error) {
	return post[*api.Namespace](ctx, c, expand("/v1/namespaces/{name}/quota", name), change, w)
}

// DeletePreview implements api.Previews.
func (c *Client) DeletePreview(ctx context.Context, namespace string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/namespaces/{name}/delete", namespace), nil, w)
	return err
}
