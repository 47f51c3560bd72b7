package convert

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// traefik holds the Traefik settings of a service, which come from Compose labels or Nomad tags. The keys are lowercase
// and have no "traefik." prefix.
type traefik map[string]pair

func (t traefik) add(key, value string, line int) {
	if key, ok := strings.CutPrefix(strings.ToLower(key), "traefik."); ok {
		t[key] = pair{key, strings.TrimSpace(value), line}
	}
}

// under returns the settings whose keys start with a prefix, and strips that prefix from the keys.
func (t traefik) under(prefix string) traefik {
	out := traefik{}
	for key, p := range t {
		if rest, ok := strings.CutPrefix(key, strings.ToLower(prefix)+"."); ok {
			out[rest] = p
		}
	}
	return out
}

// sections returns the first component of each key, in order and without duplicates.
func (t traefik) sections() []string {
	names := map[string]bool{}
	for key := range t {
		name, _, _ := strings.Cut(key, ".")
		names[name] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// traefikRouter is an HTTP router that can be expressed as routes.
type traefikRouter struct {
	line          int
	hosts         []string
	path          string
	port          string // container port; "" for the service's default
	strip         bool
	sticky        bool
	protocol      string
	options       routeOptions
	prioritized   bool // may win against a router with a longer path
	redirectsOnly bool // only redirects HTTP to HTTPS, which Cube does by default
}

// router reads one router. It rejects any setting that might restrict access, because a route without that restriction
// would make the service public.
func (t traefik) router(name string) (*traefikRouter, error) {
	r, settings := &traefikRouter{}, t.under("http.routers."+name)
	for _, entry := range commaList(settings["entrypoints"].value) {
		if !slices.Contains([]string{"web", "websecure", "web-secure", "http", "https"}, entry) {
			return nil, fmt.Errorf("entry point %s might be private, but Cube routes are always public", short(entry))
		}
	}
	if settings["tls.options"].value != "" {
		return nil, errors.New("routes do not support TLS options")
	}
	if err := r.readRule(settings["rule"].value); err != nil {
		return nil, err
	}
	r.prioritized = settings["priority"].value != ""
	for _, middleware := range commaList(settings["middlewares"].value) {
		m := t.under("http.middlewares." + strings.TrimSuffix(middleware, "@docker"))
		switch {
		case m["redirectscheme.scheme"].value == "https":
			entries := settings["entrypoints"].value
			r.redirectsOnly = entries == "web" || entries == "http"
		case r.path != "" && strings.TrimRight(m["stripprefix.prefixes"].value, "/") == r.path:
			r.strip = true
		case !r.options.readMiddleware(strings.TrimSuffix(middleware, "@docker"), m):
			return nil, fmt.Errorf("the router depends on middleware %s", short(middleware))
		}
	}
	return r, r.readService(t.under("http.services"), strings.TrimSuffix(settings["service"].value, "@docker"))
}

// readRule parses a router rule that consists of one or more hosts, optionally followed by a path prefix.
func (r *traefikRouter) readRule(rule string) error {
	const (
		name  = "`[\\w.-]+`"
		host  = `Host\(` + name + `(?:,` + name + `)*\)`
		hosts = host + `(?:\|\|` + host + `)*`
	)
	rule = strings.NewReplacer(" ", "", `"`, "`").Replace(rule)
	left, right, hasPath := strings.Cut(rule, "&&")
	bare := hosts
	if hasPath {
		bare = host // && binds more tightly than ||
	}
	path := regexp.MustCompile("^PathPrefix\\(`(/[^`]*)`\\)$").FindStringSubmatch(right)
	if !regexp.MustCompile(`^(?:`+bare+`|\(`+hosts+`\))$`).MatchString(left) || hasPath && path == nil {
		return errors.New("only rules with a fixed Host() and an optional PathPrefix() are supported")
	}
	if hasPath {
		r.path = strings.TrimRight(path[1], "/")
	}
	for _, quoted := range regexp.MustCompile(name).FindAllString(left, -1) {
		r.hosts = append(r.hosts, strings.Trim(quoted, "`"))
	}
	return nil
}

func (r *traefikRouter) readService(services traefik, name string) error {
	if all := services.sections(); len(all) == 1 {
		name = cmp.Or(name, all[0])
	}
	balancer := services.under(name + ".loadbalancer")
	scheme := balancer["server.scheme"].value
	switch {
	case name != "" && len(balancer) == 0:
		return fmt.Errorf("service %s is defined elsewhere", short(name))
	case scheme == "https", scheme == "h2c":
		r.protocol = scheme
	}
	r.port = balancer["server.port"].value
	r.sticky = balancer["sticky.cookie"].value == "true" || len(balancer.under("sticky.cookie")) > 0
	return nil
}

func commaList(s string) []string { return strings.Fields(strings.ReplaceAll(s, ",", " ")) }

// writeRoutes adds routes to a task, and reports whether they replace the Traefik settings. portOf maps a router's port
// to the value for the route's port attribute. If it returns "", the attribute is omitted.
//
// Routers are converted all or nothing. If a router that protects a path were dropped, the route for the whole host
// would expose that path.
func (c *conversion) writeRoutes(task *node, t traefik, what string, portOf func(port string, line int) string) bool {
	if t["enable"].value == "false" {
		return false
	}
	var routers []*traefikRouter
	for _, protocol := range []string{"tcp", "udp", "http"} {
		for _, name := range t.under(protocol + ".routers").sections() {
			line := cmp.Or(t[protocol+".routers."+name+".rule"].line, task.origin)
			r, err := t.router(name)
			if protocol != "http" {
				err = errors.New("TCP and UDP routers require an expose block")
			} else if err == nil && slices.ContainsFunc(routers, r.conflictsWith) {
				err = errors.New("another router for the same requests has different middlewares")
			}
			if err != nil {
				c.warn(line, what, "no routes were created because of router "+short(name)+": "+err.Error(),
					"add the routes manually")
				return false
			}
			r.line = line
			routers = append(routers, r)
		}
	}
	for _, r := range routers {
		if !r.redirectsOnly {
			r.write(c, task, portOf(r.port, r.line), what)
		}
	}
	return task.find("route") != nil
}

func (r *traefikRouter) write(c *conversion, task *node, port, what string) {
	line := r.line
	for _, host := range r.hosts {
		label := host + r.path
		if slices.ContainsFunc(task.children, func(n *node) bool { return n.key == "route" && n.label == label }) {
			continue // Traefik needs separate routers for HTTP and HTTPS.
		}
		b := task.block("route", label, line).named(what)
		if port != "" {
			b.attr("port", port, line)
		}
		if r.protocol != "" {
			b.attr("protocol", quote(r.protocol), line)
		}
		if r.strip {
			b.attr("strip", "true", line)
		}
		if r.sticky {
			b.attr("sticky", "true", line)
		}
		c.writeRouteOptions(b, r.options)
	}
}
