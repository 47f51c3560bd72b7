package server

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"cube/api"
)

// urlOf returns the value of api.RouteView.URL. Edges can listen on different ports, so urlOf uses the port of a ready
// edge if possible.
func urlOf(v *api.RouteView) string {
	i := slices.IndexFunc(v.Edges, func(e api.EdgeView) bool { return e.Status == api.EdgeReady })
	if i < 0 {
		i = slices.IndexFunc(v.Edges, func(e api.EdgeView) bool { return e.Status != api.EdgeDown })
	}
	if i < 0 {
		return ""
	}
	edge := v.Edges[i]
	if v.Expose != nil {
		port, protocol, _ := strings.Cut(v.Name, "/")
		return protocol + "://" + net.JoinHostPort(edge.Address, port)
	}
	if c := v.Certificate; c != nil && !c.NotAfter.IsZero() {
		for _, e := range v.Edges[i:] {
			if servesHTTPS(e) {
				return routeURL(v.Route, "https", e.HTTPSPort, 443)
			}
		}
	}
	return routeURL(v.Route, "http", edge.HTTPPort, 80)
}

func servesHTTPS(e api.EdgeView) bool {
	return !e.Denied && e.Status != api.EdgeDown && e.HTTPSPort != 0
}

func routeURL(r *api.Route, scheme string, port, defaultPort int) string {
	host := r.Host
	if port != defaultPort {
		host += ":" + strconv.Itoa(port)
	}
	return scheme + "://" + host + r.Path
}
