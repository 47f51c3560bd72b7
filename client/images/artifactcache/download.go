package artifactcache

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"time"

	"cube/internal/lib/version"
	"cube/internal/lib/watchdog"
)

const (
	dialTimeout  = 15 * time.Second
	stallTimeout = time.Minute // A large file may take hours, so only silence is limited.
	maxRedirects = 10
)

// Dial opens a TCP connection with the rights of an artifact's task.
type Dial func(ctx context.Context, to netip.AddrPort) (net.Conn, error)

var errStalled = errors.New("the server stopped sending")

// fromURL downloads the source. Its errors only name the host, because the path and the query may hold a token.
func (f *fetch) fromURL(ctx context.Context, t *tree) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := watchdog.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	defer stall.Stop()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, f.Source, nil)
	if err != nil {
		return refuse("the URL is invalid")
	}
	failed := func(err error) error { return fmt.Errorf("cannot download from %.80s: %w", request.URL.Host, err) }
	request.Header.Set("User-Agent", "cube/"+version.Number)
	dial, release, err := f.Network()
	if err != nil {
		return failed(err)
	}
	defer release()
	// With compression, a .gz file could arrive unpacked and fail its checksum.
	client := http.Client{CheckRedirect: checkRedirect, Transport: &http.Transport{Proxy: http.ProxyFromEnvironment,
		DialContext: dial.byName, DisableKeepAlives: true, DisableCompression: true,
		TLSHandshakeTimeout: stallTimeout, MaxResponseHeaderBytes: 1 << 20}}
	response, err := client.Do(request)
	if err != nil {
		return failed(cmp.Or(context.Cause(ctx), withoutQuotes(err)))
	}
	defer response.Body.Close()
	if err := checkStatus(response.StatusCode); err != nil {
		return failed(err)
	}
	sum := sha256.New()
	body := readerFunc(func(p []byte) (int, error) {
		stall.Reset(stallTimeout)
		n, err := response.Body.Read(p)
		stall.Stop() // Only the read counts, so that a slow disk can't look like a stalled server.
		sum.Write(p[:n])
		if err != nil && err != io.EOF {
			err = failed(cmp.Or(context.Cause(ctx), withoutQuotes(err)))
		}
		return n, err
	})
	size := max(response.ContentLength, 0)
	if err := t.addFile(top, f.watch(ctx, "downloading", body, size), size); err != nil {
		return err
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != f.SHA256 {
		return refuse("wrong sha256: expected %s, got %s", f.SHA256, got)
	}
	return nil
}

func checkRedirect(next *http.Request, earlier []*http.Request) error {
	if len(earlier) > maxRedirects {
		return refuse("more than %d redirects", maxRedirects)
	}
	next.Header.Del("Referer") // It would pass a token in the URL to another host.
	return nil
}

func checkStatus(code int) error {
	err := fmt.Errorf("HTTP %d %s", code, http.StatusText(code))
	switch {
	case code == http.StatusOK:
		return nil
	case code >= 500 || code == http.StatusTooManyRequests || code == http.StatusRequestTimeout:
		return err
	}
	return refusal{err}
}

// withoutQuotes returns the part of an error that quotes neither a URL nor what the server has sent.
func withoutQuotes(err error) error {
	if cause, ok := errors.AsType[refusal](err); ok {
		return cause
	}
	if cause, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return refusal{cause}
	}
	if cause, ok := errors.AsType[*net.OpError](err); ok {
		return cause.Err
	}
	return errors.New("the response is invalid or incomplete")
}

// byName tries a host's addresses in turn. The agent's proxy is a host like any other.
func (d Dial) byName(ctx context.Context, _, address string) (net.Conn, error) {
	host, service, _ := net.SplitHostPort(address) // The address comes from package http, so it is valid.
	port, err := net.LookupPort("tcp", service)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Err: err}
	}
	addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Err: err}
	}
	for _, a := range addresses {
		conn, failure := d.dialAddress(ctx, netip.AddrPortFrom(a.Unmap(), uint16(port)))
		if failure == nil {
			return conn, nil
		}
		if err == nil || a.Unmap().Is4() { // Most tasks have no IPv6, so that error says little.
			err = failure
		}
	}
	return nil, err
}

func (d Dial) dialAddress(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	if !to.Addr().IsGlobalUnicast() { // Such an address means something else in every network.
		return nil, refuse("%s is a loopback or link-local address: use another host, or a local path", to.Addr())
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return d(ctx, to)
}
