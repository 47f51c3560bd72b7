package rest

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"

	"cube/api"
)

// Leader implements api.Servers.
func (c *Client) Leader(ctx context.Context) (*api.Leader, error) {
	v, _, err := get[*api.Leader](ctx, c, "/v1/leader", api.Query{})
	return v, err
}

// Members implements api.Servers.
func (c *Client) Members(ctx context.Context) ([]api.Member, error) {
	v, _, err := get[[]api.Member](ctx, c, "/v1/members", api.Query{})
	return v, err
}

// ClusterStatus implements api.StatusReader.
func (c *Client) ClusterStatus(ctx context.Context, q api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	return get[*api.ClusterStatus](ctx, c, "/v1/status", q)
}

// RaftPeers implements api.Servers.
func (c *Client) RaftPeers(ctx context.Context) ([]api.RaftPeer, error) {
	v, _, err := get[[]api.RaftPeer](ctx, c, "/v1/operator/raft/peers", api.Query{})
	return v, err
}

// RemovePeer implements api.Servers.
func (c *Client) RemovePeer(ctx context.Context, id string, r api.ServerRemoval, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/operator/raft/peers/{id}/remove", id), r, w)
	return err
}

// Leave implements api.Servers.
func (c *Client) Leave(ctx context.Context) error {
	_, err := post[struct{}](ctx, c, "/v1/operator/leave", struct{}{}, api.WriteMeta{})
	return err
}

// Health implements api.Servers. Leader is empty if the agent has no known leader.
func (c *Client) Health(ctx context.Context) (*api.Health, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+"/v1/health", nil)
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "failed to create health request for %s: %w", c.address, err)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, c.connectionError(ctx, err)
	}
	defer resp.Body.Close()
	health, err := decodeHealth(resp, c.address)
	if err == nil {
		health.Node = c.dialer.localNode(ctx)
	}
	return health, err
}

// Diagnose implements api.StatusReader.
func (c *Client) Diagnose(ctx context.Context, r api.DoctorRequest) (*api.DoctorReport, error) {
	query := url.Values{"ignore": r.Ignore}.Encode()
	report, _, err := get[*api.DoctorReport](ctx, c, "/v1/operator/doctor?"+query, api.Query{})
	return report, err
}

// Search implements api.StatusReader.
func (c *Client) Search(ctx context.Context, text string, q api.Query) ([]api.SearchResult, api.ReadMeta, error) {
	v := queryValues(api.Query{Stale: q.Stale})
	v.Set("q", text)
	return get[[]api.SearchResult](ctx, c, "/v1/search?"+v.Encode(), api.Query{})
}

// AcquireRestartLock implements api.Servers.
func (c *Client) AcquireRestartLock(ctx context.Context, w api.WriteMeta) (*api.RestartLock, error) {
	return post[*api.RestartLock](ctx, c, "/v1/operator/restart-lock", struct{}{}, w)
}

// SendTestNotification implements api.Notifier.
func (c *Client) SendTestNotification(ctx context.Context, r api.NotifyTestRequest,
	w api.WriteMeta) ([]api.NotifyTestResult, error) {
	return post[[]api.NotifyTestResult](ctx, c, "/v1/operator/notify/test", r, w)
}

func decodeHealth(resp *http.Response, from string) (*api.Health, error) {
	b, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "failed to read the health response from %s: %w", from, err)
	}
	var v struct {
		api.Health
		Code    api.Code
		Message string
	}
	if err := json.Unmarshal(b, &v); err != nil {
		return nil, api.Errorf(api.CodeInternal, "unexpected health response from %s (%s): %w", from, resp.Status, err)
	}
	if v.Code != "" {
		return nil, &api.Error{Code: v.Code, Message: v.Message}
	}
	return &v.Health, nil
}
