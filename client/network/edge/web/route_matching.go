package web

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"cube/api"
	"cube/client/network/edge/pathstats"
	"cube/internal/model"
)

// routeIndex finds the route for a request.
type routeIndex struct {
	source *model.Ingress
	byHost map[string][]*route // longest path first

	stopped    map[string][]*route // like byHost, for the open routes of stopped jobs
	restricted map[string][]*route // those of byHost that refuse some visitors
	logs       map[site]*accessLog
	paths      map[string]*pathstats.Table // by job
}

// site stands for a job's routes on one host.
type site struct{ job, host string }

type route struct {
	*model.IngressRoute
	ui      bool // see uiRoute
	cookies atomic.Pointer[cookieIndex]
	paths   *pathstats.Table

	// The fields below are nil unless the route uses them.
	admission   *admission
	maintenance *string // the page; "" for the default one
	log         *accessLog

	identityHeaders map[string]bool // see the function
}

func (p *Proxy) currentRoutes() *routeIndex {
	if index := p.routes.Load(); index != nil && index.source == p.config.Table.Ingress() {
		return index
	}
	p.indexing.Lock()
	defer p.indexing.Unlock()
	index := cmp.Or(p.routes.Load(), &routeIndex{})
	if ingress := p.config.Table.Ingress(); index.source != ingress {
		index = newRouteIndex(ingress, index, p.affordableEntries(maxLoggedRequests, loggedRequestBytes))
		p.routes.Store(index)
	}
	return index
}

func newRouteIndex(ingress *model.Ingress, earlier *routeIndex, loggedRequests int) *routeIndex {
	index := &routeIndex{source: ingress, byHost: map[string][]*route{}, stopped: map[string][]*route{},
		restricted: map[string][]*route{}, logs: map[site]*accessLog{}}
	pages := map[site]*string{}
	for _, m := range ingress.Maintenance {
		pages[site{m.Job, m.Host}] = new(string(m.Page))
	}
	identities := identityHeaders(ingress.Routes)
	routes := make([]*route, len(ingress.Routes))
	for i := range ingress.Routes {
		r := &ingress.Routes[i]
		routes[i] = &route{IngressRoute: r, maintenance: pages[site{r.Job, r.Host}],
			identityHeaders: identities[r.Job]}
		if r.Restricted() {
			routes[i].admission = newAdmission(r)
		}
	}
	slices.SortStableFunc(routes, func(a, b *route) int { return len(b.Path) - len(a.Path) })
	for _, r := range routes {
		if r.Stopped && !r.Restricted() {
			index.stopped[r.Host] = append(index.stopped[r.Host], r)
			continue
		}
		index.byHost[r.Host] = append(index.byHost[r.Host], r)
		if r.Restricted() {
			index.restricted[r.Host] = append(index.restricted[r.Host], r)
		}
	}
	if host := ingress.UIHost; host != "" {
		index.byHost[host] = []*route{uiRoute(host)}
	}
	index.attachLogs(routes, earlier.logs, loggedRequests)
	index.attachPaths(routes, earlier.paths)
	return index
}

// match returns the route that matches a decoded path, along with the remainder of the path. The route is nil if there
// is no match.
func (index *routeIndex) match(host, path string) (*route, string) {
	for _, routes := range [...]map[string][]*route{index.byHost, index.stopped} {
		if r, rest := matchPath(routes[host], path); r != nil {
			return r, rest
		}
		if r, rest := matchPath(routes[wildcardFor(host)], path); r != nil {
			return r, rest
		}
	}
	return nil, ""
}

func matchPath(routes []*route, path string) (*route, string) {
	for _, r := range routes {
		if rest, ok := cutSegments(path, r.Path); ok {
			return r, rest
		}
	}
	return nil, ""
}

// cutSegments strips the prefix from the path, matching only at segment boundaries. Repeated slashes count as one, as
// they do for most servers. Otherwise "//admin" would bypass the route for "/admin".
func cutSegments(path, prefix string) (rest string, ok bool) {
	for segment := range strings.SplitSeq(prefix, "/") {
		if segment == "" {
			continue
		}
		path, ok = strings.CutPrefix(strings.TrimLeft(path, "/"), segment)
		endsMidSegment := path != "" && path[0] != '/'
		if !ok || endsMidSegment {
			return "", false
		}
	}
	return path, true
}

// escapedRest returns the remainder of u's path in its original encoding. It fails if the route only matched because of
// an encoded slash, since servers disagree on whether that separates segments.
func escapedRest(u *url.URL, rest string) (escaped string, ok bool) {
	escaped = sentPath(u)
	for i := range len(u.Path) - len(rest) {
		switch {
		case escaped[0] != '%':
			escaped = escaped[1:]
		case u.Path[i] == '/':
			return "", false
		default:
			escaped = escaped[3:]
		}
	}
	return escaped, escaped == "" || escaped[0] == '/'
}

// canonicalHost lowercases a host and strips the port and any trailing dot. It returns "" if the port is not numeric,
// because a host such as "example.com:.evil.test" could trick an instance into generating malicious links.
func canonicalHost(host string) string {
	if i := strings.LastIndexByte(host, ':'); i > strings.LastIndexByte(host, ']') {
		if strings.Trim(host[i+1:], "0123456789") != "" {
			return ""
		}
		host = host[:i]
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// routeHost returns the host whose routes serve the request, or "". host is the request's canonical host.
func (x *exchange) routeHost(host string) string {
	switch {
	case host == api.PublicIPHost: // As a name, it means nothing.
		return ""
	case !x.origin.https && isAddress(host):
		return api.PublicIPHost
	}
	return host
}

// isAddress reports whether a canonical host is an IP address, written as in a URL. It refuses a zone, which can hold
// any text.
func isAddress(host string) bool {
	if inner, bracketed := strings.CutPrefix(host, "["); bracketed {
		inner, closed := strings.CutSuffix(inner, "]")
		a, _ := netip.ParseAddr(inner)
		return closed && a.Is6() && a.Zone() == ""
	}
	if strings.Trim(host, "0123456789.") != "" { // This saves most requests the allocation of an error.
		return false
	}
	a, _ := netip.ParseAddr(host)
	return a.Is4()
}

// wildcardFor returns the wildcard that matches a host, or "". It only stands for a DNS label, because an instance may
// take "%61dmin.example.com" for a host that has a route of its own.
func wildcardFor(host string) string {
	i := strings.IndexFunc(host, func(r rune) bool { return !isAlphanumeric(r) && r != '-' && r != '_' })
	if i > 0 && host[i] == '.' {
		return "*" + host[i:]
	}
	return ""
}

// followRename switches to the latest version of the route if it now points to another task of the same job. This
// happens if the task is renamed while the request is in progress.
func (x *exchange) followRename() bool {
	latest, _ := x.proxy.currentRoutes().match(x.routeHost(canonicalHost(x.in.Host)), x.in.URL.Path)
	if latest == nil || latest.Pattern() != x.route.Pattern() {
		return false
	}
	oldTask, oldJob, _ := strings.Cut(x.route.Service, ".")
	if task, job, _ := strings.Cut(latest.Service, "."); job != oldJob || task == oldTask {
		return false
	}
	x.route = latest
	return true
}
