package api

import (
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
)

// validateRouting checks the routes and exposed ports of all tasks together.
func (j *Job) validateRouting() error {
	claims := j.RouteClaims()
	switch {
	case len(claims) == 0:
		return nil
	case j.Type.Completes() || j.Launches():
		return claims[0].Errorf("route and expose blocks are only allowed in service and system jobs")
	case len(claims) > MaxJobRoutes:
		return claims[MaxJobRoutes].Errorf("a job can have at most %d routes and exposed ports, got %d", MaxJobRoutes,
			len(claims))
	}
	return new(RouteClaimSet).Add(claims...)
}

func (t *Task) validateRoutes() error {
	for i := range t.Routes {
		r := &t.Routes[i]
		if err := t.validateRoute(r); err != nil {
			return inBlock(r.Block(), err)
		}
	}
	return nil
}

func (t *Task) validateRoute(r *Route) error {
	if err := r.validatePattern(); err != nil {
		return err
	}
	if err := r.validateOptions(); err != nil {
		return err
	}
	if err := r.validateAccess(); err != nil {
		return err
	}
	if err := r.validatePublicIP(); err != nil {
		return err
	}
	if err := r.validateDestination(t); err != nil {
		return err
	}
	if err := r.validateGateway(); err != nil {
		return err
	}
	if err := checkRouteHeaders("headers", r.Headers); err != nil {
		return err
	}
	return checkRouteHeaders("request_headers", r.RequestHeaders)
}

func (r *Route) validatePattern() error {
	if _, err := netip.ParseAddr(strings.Trim(r.Host, "[]")); err == nil {
		return errorAt("", "invalid host in %.80q: use a host name, not an IP address. To serve the edges' addresses, use %q", r.Pattern(), PublicIPHost)
	}
	if err := checkHost(r.Host); err != nil {
		return errorAt("", "invalid host in %.80q: %w", r.Pattern(), err)
	}
	name := strings.TrimPrefix(r.Host, "*.")
	needsDomain := name != "localhost" && name != PublicIPHost
	if needsDomain && !strings.Contains(name, ".") {
		return errorAt("", "host %[1]q has no domain: use a name such as %[1]s.example.com or %[1]s.localhost, or %[2]q for the edges' IP addresses", r.Host, PublicIPHost)
	}
	if r.Path == "" {
		return nil
	}
	switch {
	case strings.Contains(r.Path, "*"):
		return errorAt("", "invalid path %.80q: remove the *, because paths are matched by prefix", r.Path)
	case len(r.Path) > maxKey || path.Clean("/"+r.Path) != r.Path ||
		strings.Trim(r.Path, alphanumerics+"/-._~@+:") != "":
		return errorAt("", "invalid path %.80q: use a plain prefix such as /shop or /api/v1", r.Path)
	case strings.HasPrefix(r.Path+"/", "/.well-known/acme-challenge/"):
		return errorAt("", "path %.80q is reserved for ACME challenges", r.Path)
	}
	return nil
}

func (r *Route) validateOptions() error {
	switch {
	case r.Protocol != "" && r.Protocol != RouteH2C && r.Protocol != RouteHTTPS:
		return notOneOf("protocol", r.Protocol, routeHTTP, RouteHTTPS, RouteH2C)
	case r.Timeout != 0 && !inRange(r.Timeout, time.Second, maxTimeout):
		return outOfRange("timeout", time.Second, maxTimeout, r.Timeout)
	case r.TLS != "" && checkBareSecretName(r.TLS) != nil:
		return errorAt("tls", `invalid tls %.80q: must be "auto", "off" or the name of a certificate`, r.TLS)
	case r.Canary != nil && !inRange(*r.Canary, 0, maxPercentage):
		return errorAt("canary", "canary must be between 0%% and 100%%, got %v%%", *r.Canary)
	case r.Strip && r.Path == "":
		return errorAt("strip", `"strip" requires a path, such as route "%s/shop"`, r.Host)
	}
	return nil
}

// validatePublicIP refuses the settings that need HTTPS, which an IP address doesn't get.
func (r *Route) validatePublicIP() error {
	if r.Host != PublicIPHost || r.TLS == RouteTLSOff {
		return nil
	}
	switch {
	case r.TLS != "":
		return errorAt("tls", "%s only serves plain HTTP: remove tls, or use a host name", r.Host)
	case r.Password != "":
		return errorAt("password", `%s has no HTTPS, so the password would be sent unencrypted: use a host name, or accept that with tls = "off"`, r.Host)
	case r.Auth != "":
		return errorAt("auth", `%s has no HTTPS, so visitors would sign in unencrypted: use a host name, or accept that with tls = "off"`, r.Host)
	}
	return nil
}

func (r *Route) validateDestination(t *Task) error {
	if r.Redirect != "" {
		return r.validateRedirect()
	}
	onlyUDP := len(t.Ports) > 0 && len(t.tcpPorts()) == 0
	if onlyUDP || t.IsUDP(r.Port) {
		return errorAt("port", "a route requires a TCP port: use expose for UDP")
	}
	return checkPortLabel("a route", r.Port, t.tcpPorts())
}

func (r *Route) validateRedirect() error {
	isSet := map[string]bool{
		"port":            r.Port != "",
		"protocol":        r.Protocol != "",
		"strip":           r.Strip,
		"sticky":          r.Sticky,
		"canary":          r.Canary != nil,
		"request_headers": len(r.RequestHeaders) > 0,
		"timeout":         r.Timeout != 0,
		"compress":        r.Compress,
	}
	for _, key := range sortedKeys(isSet) {
		if isSet[key] {
			return errorAt(key, "%s is not allowed with redirect, because the requests never reach the task", key)
		}
	}
	u, err := url.Parse(r.Redirect)
	plainText := printableUpTo(r.Redirect, maxText) && !strings.ContainsAny(r.Redirect, "?# ")
	if err != nil || !plainText || !isWebURL(u) || u.User != nil {
		return errorAt("redirect", "invalid redirect %.80q: use a URL without a query, such as https://example.com",
			r.Redirect)
	}
	if target := NewRoute(u.Host + u.Path); target.Pattern() == r.Pattern() {
		return errorAt("redirect", "the route redirects to itself: HTTP is redirected to HTTPS automatically")
	}
	return nil
}

// checkRouteHeaders rejects headers that could split an HTTP message or change its framing.
func checkRouteHeaders(key string, headers map[string]string) error {
	reserved := []string{"connection", "content-length", "http2-settings", "keep-alive", "proxy-authenticate",
		"proxy-authorization", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade",
		"via"} // The edge counts Via entries to detect loops.
	seen, size := map[string]bool{}, 0
	for _, name := range sortedKeys(headers) {
		lower := strings.ToLower(name)
		size += len(name) + len(headers[name])
		switch {
		case !isHTTPToken(name):
			return errorAt(key, "%s: invalid header name %.80q", key, name)
		case slices.Contains(reserved, lower):
			return errorAt(key, "%s: %s cannot be changed, because the proxy manages it", key, name)
		case seen[lower]:
			return errorAt(key, "%s: %s is set twice", key, name)
		case !printable(headers[name]):
			return errorAt(key, "%s: the value of %s must not contain line breaks or control characters", key, name)
		case size > maxRouteHeaders:
			return errorAt(key, "%s must be at most %d bytes in total", key, maxRouteHeaders)
		}
		seen[lower] = true
	}
	return nil
}

const alphanumerics = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

// isWebURL reports whether u is an HTTP or HTTPS URL with a host.
func isWebURL(u *url.URL) bool {
	web := u.Scheme == "http" || u.Scheme == "https"
	return web && u.Hostname() != ""
}

// isHTTPToken reports whether s is a valid method or header name (RFC 9110, section 5.6.2).
func isHTTPToken(s string) bool {
	return s != "" && len(s) <= maxKey && strings.Trim(s, alphanumerics+"!#$%&'*+-.^_`|~") == ""
}
