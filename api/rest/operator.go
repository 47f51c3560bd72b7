package rest

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"

	"cube/api"
)

// Leader returns the leader that the receiving server knows, or [api.CodeNoLeader].
func (c *Client) Leader(ctx context.Context) (*api.Leader, error) {
	v, _, err := get[*api.Leader](ctx, c, "/v1/leader", api.Query{})
	return v, err
}

// Members returns the agents that the server knows through gossip.
func (c *Client) Members(ctx context.Context) ([]api.Member, error) {
	v, _, err := get[[]api.Member](ctx, c, "/v1/members", api.Query{})
	return v, err
}

// ClusterStatus returns a summary of the cluster's health. A blocking query returns within a few seconds, because load
// and connections change without advancing the index. In a large cluster, job problems and the node-loss check can lag
// behind the other fields.
func (c *Client) ClusterStatus(ctx context.Context, q api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	return get[*api.ClusterStatus](ctx, c, "/v1/status", q)
}

// Problems returns the entries of the cluster's list of problems that concern a job or nodes. It blocks and lags like
// [Client.ClusterStatus].
func (c *Client) Problems(ctx context.Context, f api.ProblemFilter,
	q api.Query) (*api.ProblemList, api.ReadMeta, error) {
	parameters := map[string]string{"job": f.Job, "node": f.Node}
	if f.Nodes {
		parameters["nodes"] = "true"
	}
	return getFiltered[*api.ProblemList](ctx, c, "/v1/problems", parameters, q)
}

// RaftPeers returns the servers in the Raft configuration.
func (c *Client) RaftPeers(ctx context.Context) ([]api.RaftPeer, error) {
	v, _, err := get[[]api.RaftPeer](ctx, c, "/v1/operator/raft/peers", api.Query{})
	return v, err
}

// RemovePeer removes a server and revokes its key. A leader first transfers leadership, and a running server shuts down
// once it learns of its removal. If the server or r.Node can't be removed, neither is.
func (c *Client) RemovePeer(ctx context.Context, id string, r api.ServerRemoval, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/operator/raft/peers/{id}/remove", id), r, w)
	return err
}

// Leave tells the receiving server to transfer leadership, leave the Raft configuration and shut down.
func (c *Client) Leave(ctx context.Context) error {
	_, err := post[struct{}](ctx, c, "/v1/operator/leave", struct{}{}, api.WriteMeta{})
	return err
}

// ContinueAlone makes the receiving server the only voter of a cluster that has lost all others. It needs the statement
// that their machines are off; see [api.Consent]. The agent restarts, and the cluster is then on hold.
func (c *Client) ContinueAlone(ctx context.Context, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, "/v1/operator/raft/recover", struct{}{}, w)
	return err
}

// Health returns the state of the agent that receives the request. Leader is empty if the agent has no known leader.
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

// Diagnose collects facts from all servers and nodes and runs checks against them. It is read-only, works without a
// leader, and can take up to a minute. It returns [api.CodeInvalid] if the request names an unknown check.
func (c *Client) Diagnose(ctx context.Context, r api.DoctorRequest) (*api.DoctorReport, error) {
	query := url.Values{"ignore": r.Ignore}.Encode()
	report, _, err := get[*api.DoctorReport](ctx, c, "/v1/operator/doctor?"+query, api.Query{})
	return report, err
}

// Search finds jobs, nodes and routes whose name contains the text, ignoring case. If the text includes "[", it also
// matches instances by name prefix. Nodes and instances can be found by an ID prefix of at least four digits. Results
// are grouped by kind, best match first. Search ignores all query options except Stale.
func (c *Client) Search(ctx context.Context, text string, q api.Query) ([]api.SearchResult, api.ReadMeta, error) {
	v := queryValues(api.Query{Stale: q.Stale})
	v.Set("q", text)
	return get[[]api.SearchResult](ctx, c, "/v1/search?"+v.Encode(), api.Query{})
}

// AcquireRestartLock acquires the restart lock for the server that receives the request. The lock is released when that
// server has restarted and caught up, and expires after RestartLockTimeout. The method doesn't wait: if the lock can't
// be granted now, it returns [api.CodeConflict] with the reason. It is safe to retry.
func (c *Client) AcquireRestartLock(ctx context.Context, w api.WriteMeta) (*api.RestartLock, error) {
	return post[*api.RestartLock](ctx, c, "/v1/operator/restart-lock", struct{}{}, w)
}

// SendTestNotification makes the leader post a test message to the named webhook, or to all webhooks if the request has
// no name. It makes one attempt per webhook and reports failures in the results. It returns [api.CodeInvalid] if the
// settings have no notify block, and [api.CodeNotFound] if the name is unknown.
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
