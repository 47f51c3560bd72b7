package certificates

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"cube/internal/lib/outbound"
	"cube/internal/lib/version"
)

const (
	requestTimeout = 30 * time.Second
	maxResponse    = 256 << 10
	maxRetryAfter  = 8 * day // the longest limits at Let's Encrypt last a week
)

// Dial connects to an authority on a simulated network.
type Dial func(ctx context.Context, network, addr string) (net.Conn, error)

func newTransport(roots *x509.CertPool) *http.Transport {
	return &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout: requestTimeout, IdleConnTimeout: time.Minute}
}

func newClient(directory string, o *observer) *acme.Client {
	return &acme.Client{Directory: directory, UserAgent: "cube/" + version.Number, PollInterval: time.Second / 2,
		HTTPClient: &http.Client{Transport: o, Timeout: requestTimeout}}
}

// observer records response details that the ACME library omits from its errors. Each observer belongs to a single
// attempt and handles one request at a time.
type observer struct {
	next       http.RoundTripper
	outage     error         // set if the CA was unavailable during the last request
	limited    bool          // the CA responded with status 429
	retryAfter time.Duration // how long the CA has asked us to wait before retrying
}

func (o *observer) RoundTrip(r *http.Request) (*http.Response, error) {
	if o.retryAfter > 0 { // the library retries some requests immediately
		return nil, errors.New("the CA requested a delay before the next attempt")
	}
	resp, err := o.next.RoundTrip(r)
	o.outage = err
	if err != nil {
		return nil, err
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponse)
	switch resp.StatusCode {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		o.outage = errors.New(resp.Status)
	case http.StatusTooManyRequests:
		o.limited = true
	}
	if resp.StatusCode >= http.StatusTooManyRequests {
		o.retryAfter = outbound.RetryAfter(resp.Header, time.Now(), maxRetryAfter)
	}
	return resp, nil
}
