package artifact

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
	"net/url"
	"syscall"
	"time"

	"cube/internal/lib/version"
)

const (
	dialTimeout  = 15 * time.Second
	stallTimeout = time.Minute // A large file may take hours, so only silence is limited.
	maxRedirects = 10
)

var errStalled = errors.New("the server stopped sending")

// fromURL downloads the source. Its errors only name the host, because the path and the query may hold a token.
func (f *fetch) fromURL(ctx context.Context, t *tree) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	defer stall.Stop()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, f.Source, nil)
	if err != nil {
		return refuse("the URL is invalid")
	}
	failed := func(err error) error { return fmt.Errorf("cannot download from %.80s: %w", request.URL.Host, err) }
	request.Header.Set("User-Agent", "cube/"+version.Number)
	client := http.Client{Transport: guard{f.cfg.Forbidden, http.ProxyFromEnvironment}, CheckRedirect: checkRedirect}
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
		if sum.Write(p[:n]); err != nil && err != io.EOF {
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

// guard is an http.RoundTripper that stays away from forbidden addresses. It checks each address as it connects, so
// neither a redirect nor a changing DNS record gets around it.
type guard struct {
	forbidden func(netip.Addr) bool
	proxy     func(*http.Request) (*url.URL, error)
}

func (g guard) RoundTrip(r *http.Request) (*http.Response, error) {
	proxy, err := g.proxy(r)
	if err != nil {
		return nil, refuse("the agent's proxy setting is invalid")
	}
	dialer := &net.Dialer{Timeout: dialTimeout}
	if proxy == nil {
		dialer.Control = func(_, address string, _ syscall.RawConn) error {
			to, err := netip.ParseAddrPort(address)
			return cmp.Or(err, g.check(to.Addr()))
		}
	} else {
		// The operator's proxy may have any address. It may also be the only one that can resolve the name.
		addresses, _ := net.DefaultResolver.LookupNetIP(r.Context(), "ip", r.URL.Hostname())
		if err := g.check(addresses...); err != nil {
			return nil, err
		}
	}
	// With compression, a .gz file could arrive unpacked and fail its checksum.
	transport := &http.Transport{Proxy: http.ProxyURL(proxy), DialContext: dialer.DialContext, DisableKeepAlives: true,
		DisableCompression: true, TLSHandshakeTimeout: stallTimeout, MaxResponseHeaderBytes: 1 << 20}
	return transport.RoundTrip(r)
}

func (g guard) check(addresses ...netip.Addr) error {
	for _, a := range addresses {
		if a = a.Unmap().WithZone(""); g.forbidden(a) {
			return refuse("%s is a loopback, metadata or cluster address: use another host, or a local path", a)
		}
	}
	return nil
}
