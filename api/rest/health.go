package rest

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strconv"

	"cube/api"
)

// health responds with 200 if the agent has a known leader and 503 otherwise. The body has the same format in both
// cases.
func (h *handler) health(w http.ResponseWriter, r *http.Request) {
	v, err := h.cluster.Health(r.Context())
	if err != nil {
		WriteError(w, err)
		return
	}
	status := http.StatusOK
	if v.Leader == "" {
		status = http.StatusServiceUnavailable
	}
	w.Header().Set(HeaderIndex, strconv.FormatUint(v.Index, 10))
	writeJSON(w, status, v)
}

// WriteHealthStatus responds to an anonymous health check, such as one from a load balancer. The response reveals only
// whether the agent is healthy.
func WriteHealthStatus(w http.ResponseWriter, healthy bool) {
	type body struct{ Status string }
	if healthy {
		writeJSON(w, http.StatusOK, body{"ok"})
	} else {
		writeJSON(w, http.StatusServiceUnavailable, body{"unavailable"})
	}
}

// Health implements api.Operator. Leader is empty if the agent has no known leader.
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
