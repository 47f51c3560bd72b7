package notify

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"cube/internal/lib/outbound"
)

const requestTimeout = 5 * time.Second

// rejectedError is a response that blames the content of the request. Some services also send such a response if the
// URL is wrong.
type rejectedError string

func (e rejectedError) Error() string { return string(e) }

// throttledError is a response that asks for a delay before the next attempt.
type throttledError struct {
	error
	wait time.Duration
}

// DialFunc opens a TCP connection to host:port.
type DialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// endpoint describes where messages are posted.
//
// A webhook's URL is a secret, and some services put the secret in the host name. Errors therefore never include the
// URL, the response body or the text of a network error.
type endpoint struct {
	url   string
	roots *x509.CertPool // nil selects the system's certificate authorities
}

var errURLLost = errors.New("its URL was lost in a restore without the recovery key")

func (e endpoint) post(ctx context.Context, dial DialFunc, body *message) error {
	encoded, err := json.Marshal(body.forChats())
	if err != nil {
		return rejectedError(err.Error())
	}
	return e.call(ctx, dial, func(ctx context.Context, t http.RoundTripper) (*http.Response, error) {
		return outbound.Post(ctx, t, e.url, http.Header{}, "application/json", encoded)
	})
}

func (e endpoint) get(ctx context.Context, dial DialFunc) error {
	return e.call(ctx, dial, func(ctx context.Context, t http.RoundTripper) (*http.Response, error) {
		return outbound.Get(ctx, t, e.url)
	})
}

// call makes a request and gives up after requestTimeout.
func (e endpoint) call(ctx context.Context, dial DialFunc,
	request func(context.Context, http.RoundTripper) (*http.Response, error)) error {
	if e.url == "" {
		return errURLLost
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// Messages are rare, so an idle connection would only use memory.
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
		DialContext:         func(_ context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) },
		TLSClientConfig:     &tls.Config{RootCAs: e.roots},
		TLSHandshakeTimeout: 2 * requestTimeout} // The handshake isn't canceled along with the request.
	response, err := request(ctx, transport)
	if err != nil {
		return networkError(err)
	}
	response.Body.Close()
	return statusError(response.StatusCode, outbound.RetryAfter(response.Header, time.Now(), maxRetry))
}

// networkError replaces an error with one that doesn't mention the URL or the host.
func networkError(err error) error {
	var dns *net.DNSError
	var certificate *tls.CertificateVerificationError
	var network net.Error
	switch {
	case errors.Is(err, outbound.ErrInvalidURL):
		return err
	case errors.As(err, &dns):
		return errors.New("the host name could not be resolved")
	case errors.As(err, &certificate):
		return errors.New("the TLS certificate could not be verified (for a private CA, set ca)")
	case errors.As(err, &network) && network.Timeout():
		return fmt.Errorf("no response within %s", requestTimeout)
	case errors.Is(err, syscall.ECONNREFUSED):
		return errors.New("connection refused")
	case errors.Is(err, http.ErrSchemeMismatch):
		return errors.New("the URL starts with https://, but the receiver uses plain HTTP")
	}
	return errors.New("the connection failed")
}

func statusError(code int, retryAfter time.Duration) error {
	status := strings.TrimSpace(fmt.Sprintf("HTTP %d %s", code, http.StatusText(code)))
	switch {
	case code/100 == 2:
		return nil
	case code/100 == 3:
		return errors.New(status + ": redirects are not followed, so use the final URL")
	case code == http.StatusBadRequest, code == http.StatusRequestEntityTooLarge,
		code == http.StatusUnprocessableEntity:
		return rejectedError(status)
	case retryAfter > 0:
		return throttledError{errors.New(status), retryAfter}
	}
	// Errors such as 403 and 404 are retried too, so that the message arrives once the URL has been corrected.
	return errors.New(status)
}
