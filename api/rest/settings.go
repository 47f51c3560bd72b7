package rest

import (
	"context"

	"cube/api"
)

// Settings returns the cluster's settings, with [api.RedactedValue] in place of each credential.
func (c *Client) Settings(ctx context.Context, q api.Query) (*api.Settings, api.ReadMeta, error) {
	return get[*api.Settings](ctx, c, "/v1/operator/settings", q)
}

// PlanSettings returns what [Client.ApplySettings] would change. It tries no credentials.
func (c *Client) PlanSettings(ctx context.Context, s api.Settings) (*api.SettingsChange, error) {
	return post[*api.SettingsChange](ctx, c, "/v1/operator/settings/plan", s, api.WriteMeta{})
}

// ApplySettings replaces all of the cluster's settings. The leader first tries the stores, webhooks and providers that
// have changed, and nothing changes if one fails. Without consent, removing one of them returns [api.CodeDataLoss].
func (c *Client) ApplySettings(ctx context.Context, r api.SettingsRequest,
	w api.WriteMeta) (*api.SettingsChange, error) {
	return post[*api.SettingsChange](ctx, c, "/v1/operator/settings", r, w)
}
