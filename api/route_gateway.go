package api

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Gateway is the parsed form of Route.Auth.
type Gateway struct {
	Host   string // as the route's task would call it
	Port   string // a number or a label
	Target string // the path and the query
}

// Gateway splits Auth into its parts. It does not validate them.
func (r *Route) Gateway() Gateway {
	address, path, _ := strings.Cut(r.Auth, "/")
	host, port, _ := strings.Cut(address, ":")
	return Gateway{Host: host, Port: port, Target: "/" + path}
}

// Service returns the gateway's name relative to Zone, for a route of j. It is empty if there is no gateway.
func (g Gateway) Service(j *Job) string {
	if g.Host == "" {
		return ""
	}
	if name, isFull := strings.CutSuffix(g.Host, "."+Zone); isFull {
		return ResolveServiceName(j.Namespace(), name)
	}
	if t := j.Task(g.Host); t != nil && len(t.Ports) > 0 {
		return ServiceName(j.Name, g.Host)
	}
	return JobDomain(QualifiedName(j.Namespace(), g.Host))
}

// FindPort returns the label of the gateway's port among those of the job owner. It fails unless the port allows the
// route's task. An edge can reach every port, so a route could otherwise read from another namespace.
func (g Gateway) FindPort(ports []ServicePort, owner string, caller SlotName) (label string, ok bool) {
	for _, p := range ports {
		if !p.UDP && g.namesPort(p) {
			return p.Label, p.Allow.Allows(owner, caller)
		}
	}
	return "", false
}

// namesPort reports whether the gateway refers to p, by its label or by its service port.
func (g Gateway) namesPort(p ServicePort) bool {
	if p.Label == g.Port {
		return true
	}
	return p.At != 0 && strconv.Itoa(int(p.At)) == g.Port
}

// maxAuthHeaders bounds the work for each request.
const maxAuthHeaders = 32

func (r *Route) validateGateway() error {
	if r.Auth == "" {
		// A condition in the task file may leave auth empty. The edge then only removes AuthHeaders from requests.
		return r.validateAuthHeaders()
	}
	if len(r.Auth) > maxText || !r.Gateway().wellFormed() {
		return errorAt("auth", `invalid auth: name a task of this cluster, its port and a path, as in "sso:4180/oauth2/auth". For a shared password, use password = secret("site-password")`)
	}
	return r.validateAuthHeaders()
}

func (g Gateway) wellFormed() bool {
	labels := strings.Split(strings.TrimSuffix(g.Host, "."+Zone), ".")
	maxLabels := 2
	if strings.HasSuffix(g.Host, "."+Zone) {
		maxLabels = 5
	}
	if len(labels) > maxLabels || slices.ContainsFunc(labels, func(l string) bool { return CheckName(l) != nil }) {
		return false
	}
	if g.Port == "" || strings.Trim(g.Port, alphanumerics+"-_") != "" {
		return false
	}
	if _, err := url.ParseRequestURI(g.Target); err != nil {
		return false
	}
	return printable(g.Target) && !strings.ContainsAny(g.Target, " #")
}

func (r *Route) validateAuthHeaders() error {
	if len(r.AuthHeaders) > maxAuthHeaders {
		return errorAt("auth_headers", "auth_headers must have at most %d entries", maxAuthHeaders)
	}
	headers := map[string]string{}
	for _, name := range r.AuthHeaders {
		headers[name] = ""
	}
	return checkRouteHeaders("auth_headers", headers)
}
