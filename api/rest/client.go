package rest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/stall"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/local"
)

// DefaultAddress is the default address of an agent's HTTP API.
const DefaultAddress = "http://127.0.0.1:5555"

// Client calls a cluster's HTTP API. Get one from [FromEnvironment] or [Connect]. It is safe for concurrent use.
type Client struct {
	base    string // scheme://host, no trailing slash
	address string // the address as given by the user, for error messages
	http    *http.Client
	dialer  dialer

	namespace string // see Name
	retries   bool
	reached   atomic.Bool // a server has answered
}

var _ api.Cluster = (*Client)(nil)

// NewClient returns a client that uses the Unix socket of an agent on this machine, and makes only one attempt at each
// request. The address may be http://host:port, host:port, host (port 5555 is assumed) or unix:///path. If it is empty,
// DefaultAddress is used. If it is a list, only the first address is used. NewClient does not open a
// connection.
func NewClient(address string) (*Client, error) {
	c, _, err := newClient(address, "5555")
	return c, err
}

// newClient returns a client for the first address in a list, and the host:port of all of them.
func newClient(addresses, defaultPort string) (c *Client, hosts []string, err error) {
	c = &Client{base: "http://cube", address: addresses}
	c.http = &http.Client{CheckRedirect: httpio.NoRedirects, Transport: newTransport(c.dialer.dial)}
	if path, ok := strings.CutPrefix(addresses, "unix://"); ok {
		if path == "" {
			return nil, nil, api.Errorf(api.CodeInvalid, "address %q has no path: use unix:///path/to/socket",
				addresses)
		}
		c.dialer.socket = path
		return c, nil, nil
	}
	if identity.ContainsToken(addresses) { // It would end up in errors and in DNS queries.
		return nil, nil, api.Errorf(api.CodeInvalid, "address must be a server's host:port, got a token")
	}
	for address := range strings.SplitSeq(cmp.Or(addresses, DefaultAddress), ",") {
		u, err := parseAddress(strings.TrimSpace(address), defaultPort)
		if err != nil {
			return nil, nil, err
		}
		hosts = append(hosts, u.Host)
		if len(hosts) == 1 {
			c.address = u.String() // This escapes the zone in an IPv6 address.
			c.dialer.host = u.Host
		}
	}
	return c, hosts, nil
}

func parseAddress(address, defaultPort string) (*url.URL, error) {
	full := address
	if !strings.Contains(address, "://") {
		full = "http://" + address
	}
	u, err := url.Parse(full)
	if err != nil || !isBaseURL(u) {
		return nil, api.Errorf(api.CodeInvalid, "address must be http://host:port, host:port or unix:///path, got %q",
			address)
	}
	if u.Port() == "" {
		u.Host = net.JoinHostPort(u.Hostname(), defaultPort)
	} else if n, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || n == 0 {
		return nil, api.Errorf(api.CodeInvalid, "address %q: port must be between 1 and 65535, got %s", address,
			u.Port())
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}

// isBaseURL reports whether u is an HTTP or HTTPS URL with a host and without a path.
func isBaseURL(u *url.URL) bool {
	if u.Scheme != "http" && u.Scheme != "https" {
		return false
	}
	return u.Host != "" && strings.Trim(u.Path, "/") == ""
}

func newTransport(dial func(ctx context.Context, network, address string) (net.Conn, error)) *http.Transport {
	return &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 64, IdleConnTimeout: 90 * time.Second}
}

// NewTransportClient returns a client that sends its requests through rt. Agents use it to send requests over their
// sessions.
func NewTransportClient(rt http.RoundTripper) *Client {
	return &Client{base: "http://cube", address: "the server",
		http: &http.Client{CheckRedirect: httpio.NoRedirects, Transport: rt}}
}

// Address returns the address that appears in error messages.
func (c *Client) Address() string { return c.address }

// Download returns the response body for a route that doesn't use JSON, such as /v1/metrics. The caller must close it.
func (c *Client) Download(ctx context.Context, path string) (io.ReadCloser, error) {
	return retrying(ctx, c, http.MethodGet, path, func() (io.ReadCloser, error) {
		resp, err := c.send(ctx, http.MethodGet, path, nil, nil)
		if err != nil {
			return nil, err
		}
		return resp.Body, nil
	})
}

func queryValues(q api.Query) url.Values {
	v := url.Values{}
	if q.Index > 0 {
		v.Set("index", strconv.FormatUint(q.Index, 10))
	}
	if q.Wait > 0 {
		v.Set("wait", q.Wait.String())
	}
	if q.Stale {
		v.Set("stale", "true")
	}
	if q.Prefix != "" {
		v.Set("prefix", q.Prefix)
	}
	if q.Offset > 0 {
		v.Set("offset", strconv.Itoa(q.Offset))
	}
	if q.Limit > 0 {
		v.Set("limit", strconv.Itoa(q.Limit))
	}
	return v
}

// overdueAfter is how long a server may stay silent beyond the wait of a blocking query. TCP doesn't detect a frozen
// server, because its kernel keeps the connection alive.
const overdueAfter = time.Minute

func get[T any](ctx context.Context, c *Client, path string, q api.Query) (v T, meta api.ReadMeta, err error) {
	if enc := queryValues(q).Encode(); enc != "" {
		path += "?" + enc
	}
	v, err = retrying(ctx, c, http.MethodGet, path, func() (v T, err error) {
		v, meta, err = read[T](ctx, c, path, q)
		return v, err
	})
	return v, meta, err
}

// read is one attempt of get.
func read[T any](ctx context.Context, c *Client, path string, q api.Query) (v T, meta api.ReadMeta, err error) {
	var silent error
	if q.Index > 0 {
		silent = api.Errorf(api.CodeUnavailable, "%s has stopped responding", c.address)
		var cancel context.CancelFunc
		ctx, cancel = stall.WithTimeout(ctx, cmp.Or(q.Wait, api.DefaultWait)+overdueAfter, silent)
		defer cancel()
	}
	resp, err := c.send(ctx, http.MethodGet, path, nil, nil)
	if err != nil {
		if silent != nil && errors.Is(context.Cause(ctx), silent) {
			err = silent
		}
		return v, meta, err
	}
	defer resp.Body.Close()
	meta.Index, _ = strconv.ParseUint(resp.Header.Get(HeaderIndex), 10, 64) // some responses do not have this header
	meta.Stale = resp.Header.Get(HeaderStale) == "true"
	answer, err := io.ReadAll(stall.Reader(ctx, resp.Body))
	if err != nil {
		return v, meta, api.Errorf(api.CodeUnavailable, "the response from %s was cut off: %w", c.address, err)
	}
	if err := json.Unmarshal(answer, &v); err != nil {
		return v, meta, fmt.Errorf("failed to read the response to GET %s from %s: %w", path, c.address, err)
	}
	return v, meta, nil
}

func post[T any](ctx context.Context, c *Client, path string, body any, m api.WriteMeta) (v T, err error) {
	b, err := json.Marshal(body)
	if err != nil {
		return v, fmt.Errorf("failed to encode the request to %s: %w", path, err)
	}
	return write[T](ctx, c, http.MethodPost, path, http.Header{"Content-Type": {"application/json"}}, b, m)
}

// write sends a request other than GET, and decodes the response. All attempts have the same request ID.
func write[T any](ctx context.Context, c *Client, method, path string, header http.Header, body []byte,
	m api.WriteMeta) (T, error) {
	if c.retries && m.RequestID == "" {
		m.RequestID = rand.Text()
	}
	setMeta(header, m)
	return retrying(ctx, c, method, path, func() (v T, err error) {
		resp, err := c.send(ctx, method, path, header, bytes.NewReader(body))
		if err != nil {
			return v, err
		}
		defer resp.Body.Close()
		answer, err := io.ReadAll(resp.Body)
		if err != nil {
			return v, api.Errorf(api.CodeUnknown, "the response from %s was cut off: %w", c.address, err)
		}
		if err := json.Unmarshal(answer, &v); err != nil {
			return v, fmt.Errorf("failed to read the response to %s %s from %s: %w", method, path, c.address, err)
		}
		return v, nil
	})
}

func setMeta(header http.Header, m api.WriteMeta) {
	if len(m.Consent.Loss) > 0 {
		header.Set(HeaderAcceptLoss, strings.Join(m.Consent.Loss, ","))
	}
	if len(m.Consent.Off) > 0 {
		header.Set(HeaderMachineIsOff, strings.Join(m.Consent.Off, ","))
	}
	if m.RequestID != "" {
		header.Set(HeaderRequestID, m.RequestID)
	}
}

// send performs a single HTTP request. Non-2xx responses are returned as an *api.Error.
func (c *Client) send(ctx context.Context, method, path string, header http.Header,
	body io.Reader) (*http.Response, error) {
	var sent atomic.Bool
	trace := &httptrace.ClientTrace{WroteHeaders: func() { sent.Store(true) }}
	req, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), method, c.base+path, body)
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "%s %s: %w", method, path, err)
	}
	maps.Copy(req.Header, header)
	resp, err := c.http.Do(req)
	if err != nil {
		mayHaveWritten := method != http.MethodGet && sent.Load()
		if !mayHaveWritten {
			return nil, c.connectionError(ctx, err)
		}
		if ctx.Err() != nil && writesNothing(method, path) {
			return nil, c.connectionError(ctx, err)
		}
		if ctx.Err() != nil {
			return nil, api.Errorf(api.CodeUnknown, "stopped waiting before %s answered: %w", c.address, ctx.Err())
		}
		return nil, api.Errorf(api.CodeUnknown, "the connection to %s was lost before it answered: %w", c.address,
			errors.Unwrap(err))
	}
	c.reached.Store(true)
	if resp.StatusCode/100 == 2 {
		return resp, nil
	}
	defer resp.Body.Close()
	return nil, httpio.ResponseError(resp, c.address)
}

// connectionError turns a transport error into a user-friendly message.
func (c *Client) connectionError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if explained, ok := errors.AsType[*api.Error](err); ok && (c.dialer.host != "" || c.dialer.socket != "") {
		return explained
	}
	const refusedOnWindows = syscall.Errno(10061) // WSAECONNREFUSED
	var dns *net.DNSError
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, refusedOnWindows), errors.Is(err, syscall.ENOENT):
		if c.dialer.tls != nil {
			return api.Errorf(api.CodeUnavailable,
				"cannot connect to a Cube agent at %s. Is it running? To use another server, set CUBE_ADDR", c.address)
		}
		if c.dialer.host != "" && !local.IsLocal(ctx, c.dialer.host) {
			return api.Errorf(api.CodeUnavailable, "cannot connect to a Cube agent at %s. To use a cluster on another machine, %s", c.address, howToLogIn)
		}
		return api.Errorf(api.CodeUnavailable,
			"cannot connect to a Cube agent at %s. Is it running? If it uses a different address, set CUBE_ADDR. For a cluster on other machines, run 'cube login'. To try out Cube, run 'cube agent -dev'",
			c.address)
	case errors.Is(err, syscall.EACCES):
		return api.Errorf(api.CodeUnavailable, "permission denied on %s", c.address)
	case errors.As(err, &dns):
		return api.Errorf(api.CodeUnavailable, "unknown host in address %s", c.address)
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	return api.Errorf(api.CodeUnavailable, "failed to connect to the Cube agent at %s: %w", c.address, err)
}

// expand replaces the parameter in a path such as /v1/jobs/{name}.
func expand(path, value string) string {
	before, rest, _ := strings.Cut(path, "{")
	_, after, _ := strings.Cut(rest, "}")
	return before + url.PathEscape(value) + after
}

// NodeMetrics asks a node for its metrics in the given namespaces. It forwards only the scraper's headers
// that choose the format and the compression. The caller must close the response's body.
func (c *Client) NodeMetrics(ctx context.Context, namespaces []string, scraper http.Header) (*http.Response, error) {
	header := http.Header{"Accept": scraper["Accept"], "Accept-Encoding": scraper["Accept-Encoding"]}
	return c.send(ctx, http.MethodGet, "/v1/metrics?"+url.Values{"namespace": namespaces}.Encode(), header, nil)
}
