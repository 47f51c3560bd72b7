package rest

import (
	"context"
	"net/http"
	"net/url"
)

// NodeMetrics asks a node for its metrics in the given namespaces. Of the scraper's headers, the node only gets those
// that choose the format and the compression. The caller must close the response's body.
func (c *Client) NodeMetrics(ctx context.Context, namespaces []string, scraper http.Header) (*http.Response, error) {
	header := http.Header{"Accept": scraper["Accept"], "Accept-Encoding": scraper["Accept-Encoding"]}
	return c.send(ctx, http.MethodGet, "/v1/metrics?"+url.Values{"namespace": namespaces}.Encode(), header, nil)
}
