package rest

import (
	"context"

	"cube/api"
)

// ListNamespaces returns the namespaces that the caller can see, sorted by name.
func (c *Client) ListNamespaces(ctx context.Context, q api.Query) ([]*api.Namespace, api.ReadMeta, error) {
	return get[[]*api.Namespace](ctx, c, "/v1/namespaces", q)
}

// Namespace returns a namespace with its quota and what it uses.
func (c *Client) Namespace(ctx context.Context, name string, q api.Query) (*api.Namespace, api.ReadMeta, error) {
	return get[*api.Namespace](ctx, c, expand("/v1/namespaces/{name}", name), q)
}

// SetQuota changes a namespace's quota. It updates only the limits that are set in change, and never stops instances.
func (c *Client) SetQuota(ctx context.Context, name string, change api.Quota, w api.WriteMeta) (*api.Namespace, error) {
	return post[*api.Namespace](ctx, c, expand("/v1/namespaces/{name}/quota", name), change, w)
}

// DeletePreview makes a preview expire now. Its namespace exists until its jobs and volumes are gone.
func (c *Client) DeletePreview(ctx context.Context, namespace string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/namespaces/{name}/delete", namespace), nil, w)
	return err
}
