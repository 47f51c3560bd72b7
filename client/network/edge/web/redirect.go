package web

import (
	"net/http"
	"strconv"
	"strings"
)

func (x *exchange) followRoute(host string, certificates *certificateIndex) {
	index := x.proxy.currentRoutes()
	routeHost := x.routeHost(host)
	x.route, x.rest = index.match(routeHost, x.in.URL.Path)
	if x.route == nil {
		x.respond(http.StatusNotFound)
		return
	}
	if x.route.log != nil {
		defer x.startLogging(host)()
	}
	var ok bool
	x.escapedRest, ok = escapedRest(x.in.URL, x.rest)
	if neighbors := index.restrictedNeighbors(x.route, routeHost); ok && len(neighbors) > 0 {
		ok = x.avoids(neighbors)
		x.keepPlainHeaders()
	}
	if ok && x.route.Auth != "" { // The gateway may have rules for paths, so the instance must not see another one.
		repeatsSlash := strings.HasPrefix(x.in.URL.Path, "//") || strings.HasPrefix(x.rest, "//")
		ok = !repeatsSlash && onlyDescends(fold(x.rest))
		x.keepPlainHeaders()
	}
	port := x.proxy.config.HTTPSPort
	switch {
	case !ok:
		x.respondAmbiguous()
	case x.needsHTTPS(host, certificates):
		// If we are behind a load balancer, clients connect to the load balancer's port rather than ours.
		if port != 443 && !x.origin.trusted {
			host += ":" + strconv.Itoa(port)
		}
		x.redirect("https://"+host, sentPath(x.in.URL))
	default:
		x.serveRoute()
	}
}

// needsHTTPS reports whether the request came over HTTP for a route and host that the edge serves over HTTPS.
func (x *exchange) needsHTTPS(host string, certificates *certificateIndex) bool {
	if x.origin.https || x.proxy.config.HTTPSPort == 0 {
		return false
	}
	return x.route.UsesTLS() && certificates.find(host) != nil
}

// serveRoute comes after the redirect to HTTPS, so that a browser doesn't send a password in the clear.
func (x *exchange) serveRoute() {
	status := x.admit()
	switch {
	case status != 0:
		x.respond(status)
	case x.route.Auth != "" && !x.route.Stopped:
		admitted := false
		x.whileServing(func() { admitted = x.passGateway() })
		if admitted {
			x.serveAdmitted()
		}
	default:
		x.serveAdmitted()
	}
}

func (x *exchange) serveAdmitted() {
	switch {
	case x.route.maintenance != nil:
		x.respondMaintenance()
	case x.route.Stopped, x.route.ScaledToZero:
		x.w.Header().Set("Retry-After", "60")
		x.respond(http.StatusServiceUnavailable)
	case x.route.Redirect != "":
		applyHeaderRules(x.w.Header(), x.route.Headers)
		x.redirect(x.route.Redirect, x.escapedRest)
	default:
		x.whileServing(x.forward)
		if x.tunnel != nil {
			x.tunnel.start()
		}
	}
}

// redirect uses status 308, which tells clients to keep the method and body.
func (x *exchange) redirect(target, path string) {
	if path != "" {
		target = strings.TrimSuffix(target, "/") + path
	}
	if query := x.in.URL.RawQuery; query != "" {
		target += "?" + query
	}
	x.w.Header().Set("Location", target)
	x.respond(http.StatusPermanentRedirect)
}
