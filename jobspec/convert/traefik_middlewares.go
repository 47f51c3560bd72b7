package convert

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"cube/api"
)

// routeOptions holds the values of a route's attributes, in HCL. Unset ones are empty.
type routeOptions struct{ password, from, rateLimit, compress string }

// readMiddleware sets the option that replaces a middleware. It returns false if there is none, if the middleware has a
// setting that would be lost, or if the option is already set.
func (o *routeOptions) readMiddleware(name string, m traefik) bool {
	set := func(option *string, value string) bool {
		unset := *option == ""
		*option = value
		return unset && value != ""
	}
	switch kind := strings.Join(m.sections(), " "); kind {
	case "compress":
		return m[kind].value == "false" || set(&o.compress, "true")
	case "basicauth":
		return m.under(kind).hasOnly("users", "usersfile", "realm", "removeheader") &&
			set(&o.password, "secret("+quote(dnsLabel(name, "site")+"-password")+")")
	case "ipallowlist", "ipwhitelist":
		return m.under(kind).hasOnly("sourcerange") && set(&o.from, networkList(m[kind+".sourcerange"].value))
	case "ratelimit":
		return m.under(kind).hasOnly("average", "period", "burst") && set(&o.rateLimit, rateLimit(m.under(kind)))
	}
	return false
}

func (t traefik) hasOnly(keys ...string) bool {
	return !slices.ContainsFunc(t.sections(), func(key string) bool { return !slices.Contains(keys, key) })
}

// networkList returns "" unless the list is valid. The converter drops invalid attributes, which would open the route.
func networkList(list string) string {
	var quoted []string
	for _, text := range commaList(list) {
		address, _ := netip.ParseAddr(text)
		if network, err := netip.ParsePrefix(text); err == nil {
			address = network.Addr()
		}
		if !address.IsValid() || address.Is4In6() {
			return ""
		}
		quoted = append(quoted, quote(text))
	}
	if len(quoted) == 0 || len(quoted) > 1000 {
		return ""
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

func rateLimit(settings traefik) string {
	period, _ := time.ParseDuration(cmp.Or(settings["period"].value, "1s"))
	unit := map[time.Duration]string{time.Second: "s", time.Minute: "m", time.Hour: "h"}[period]
	route := api.Route{RateLimit: settings["average"].value + "/" + unit}
	if requests, _ := route.Rate(); requests == 0 {
		return ""
	}
	return quote(route.RateLimit)
}

func (c *conversion) writeRouteOptions(route *node, o routeOptions) {
	for _, a := range [][2]string{{"password", o.password}, {"from", o.from}, {"rate_limit", o.rateLimit},
		{"compress", o.compress}} {
		if a[1] != "" {
			route.attr(a[0], a[1], route.origin)
		}
	}
	if secret, ok := api.ParseSecretReference(o.password); ok {
		c.warn(route.origin, route.what, "a route has one password for all users, and can't use Traefik's hashes",
			fmt.Sprintf("run 'cube secret set %s'", secret.Name))
	}
	if o.rateLimit != "" {
		c.warn(route.origin, route.what,
			"rate_limit has no separate burst: it allows a whole period's requests at once", "")
	}
}

// conflictsWith reports whether two routers would become one route, although they admit different visitors.
func (r *traefikRouter) conflictsWith(o *traefikRouter) bool {
	a, b := r.options, o.options
	a.compress = b.compress
	if a == b || r.redirectsOnly || o.redirectsOnly {
		return false
	}
	return (r.path == o.path || r.prioritized || o.prioritized) &&
		slices.ContainsFunc(r.hosts, func(host string) bool { return slices.Contains(o.hosts, host) })
}
