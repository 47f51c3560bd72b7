package jobspec

import (
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"cube/api"
)

const portByLabel = `use the label of a port block, as in port = "http"`

func readRoutes(b *body, t *api.Task) {
	b.each("route", 1, func(r *body) {
		route := api.NewRoute(readRoutePattern(r))
		r.textOr("port", &route.Port, portByLabel)
		r.text("protocol", &route.Protocol)
		r.textOr("tls", &route.TLS, `use "auto", "off" or the name of a certificate`)
		r.boolean("strip", &route.Strip)
		r.boolean("sticky", &route.Sticky)
		route.Canary = r.percentage("canary")
		redirects := r.text("redirect", &route.Redirect) && route.Redirect != ""
		if redirects && !strings.Contains(route.Redirect, "://") {
			r.p.addf(r.attr("redirect").Expr.Range(), "invalid redirect %.80q: must start with http:// or https://",
				route.Redirect)
		}
		r.stringMap("headers", &route.Headers, 0)
		r.stringMap("request_headers", &route.RequestHeaders, 0)
		readRouteOptions(r, &route)
		t.Routes = append(t.Routes, route)
	})
}

func readRouteOptions(r *body, route *api.Route) {
	r.positiveDuration("timeout", &route.Timeout, "use the default")
	if v, rng, ok := r.typed("password", cty.String, runtimeNames|sensitiveValues); ok {
		v, _ = v.Unmark() // This is safe: validation only accepts a secret's name, and never quotes the value.
		// An empty variable must not open the route by accident, but a condition may choose no password.
		_, chosen := r.attr("password").Expr.(*hclsyntax.ConditionalExpr)
		route.Password = v.AsString()
		if route.Password == "" && !chosen {
			r.p.addf(rng, `"password" must not be empty; remove it to let everybody in`)
		}
	}
	readGateway(r, route)
	readNetworks(r, &route.From)
	r.textOr("rate_limit", &route.RateLimit, `give a unit, as in "20/s" or "600/m"`)
	r.boolean("compress", &route.Compress)
	r.boolean("access_log", &route.AccessLog)
	for _, key := range []string{"basic_auth", "user", "username"} {
		r.hints[key] = `; use password = secret("site-password"), which accepts any user name`
	}
	r.hints["allow"] = `; to allow only some addresses, use from = ["10.0.0.0/8"]`
	r.hints["maintenance"] = "; run 'cube route maintenance on HOST' instead"
}

func readGateway(r *body, route *api.Route) {
	if r.text("auth", &route.Auth) && route.Auth == "" {
		if _, chosen := r.attr("auth").Expr.(*hclsyntax.ConditionalExpr); !chosen { // as for a password
			r.p.addf(r.attr("auth").Expr.Range(), `"auth" must not be empty; remove it to let everybody in`)
		}
	}
	r.stringList("auth_headers", &route.AuthHeaders, 0)
	if a := r.attr("auth_headers"); a != nil && r.attr("auth") == nil {
		r.p.addf(a.Expr.Range(), `"auth_headers" requires a gateway, as in auth = "sso:4180/oauth2/auth"`)
	}
}

func readNetworks(r *body, networks *[]string) {
	r.stringList("from", networks, 0)
	if a := r.attr("from"); a != nil && len(*networks) == 0 && !r.hasErrors() {
		r.p.addf(a.Expr.Range(), `"from" must not be empty; remove it to allow every address`)
	}
}

// readRoutePattern returns a route's host and path. Labels can't contain variables, so the host and path can also be
// set as keys.
func readRoutePattern(r *body) string {
	label := r.block.Labels[0]
	if r.attr("host") == nil {
		r.hints["path"] = `; set "host" too, or write the host and path in the label, as in route "example.com/shop"`
		return label
	}
	if strings.ContainsAny(label, "./") {
		r.p.addf(r.block.LabelRanges[0], `"host" is set, so the label must be a plain name, as in route "main"`)
	}
	var host, path string
	if r.text("host", &host) && strings.Contains(host, "/") {
		r.p.addf(r.attr("host").Expr.Range(), "invalid host %.80q: it must not include a scheme or a path", host)
	}
	hasPath := r.text("path", &path) && path != ""
	if hasPath && path[0] != '/' {
		r.p.addf(r.attr("path").Expr.Range(), "invalid path %.80q: it must start with /", path)
	}
	return host + path
}

func readExposes(b *body, t *api.Task) {
	b.each("expose", 1, func(r *body) {
		label := r.block.Labels[0]
		number, err := strconv.Atoi(label)
		if err != nil || strconv.Itoa(number) != label {
			r.p.addf(r.block.LabelRanges[0], `expose requires a port number, as in expose "5432", got %.40q`, label)
		}
		e := api.Expose{Listen: number}
		r.textOr("port", &e.Port, portByLabel)
		r.boolean("proxy_protocol", &e.ProxyProtocol)
		readNetworks(r, &e.From)
		t.Exposes = append(t.Exposes, e)
	})
}

// textOr is like body.text, but includes the given advice in the error if the value is not a string.
func (b *body) textOr(name string, to *string, advice string) {
	v, rng, ok := b.value(name, 0)
	if !ok {
		return
	}
	if v.Type() != cty.String {
		b.p.addf(rng, "%s must be a string, not %s; %s", name, typeName(v.Type()), advice)
		return
	}
	*to = v.AsString()
}

// percentage reads a value such as "5%". It rejects plain numbers, which would be ambiguous: in an update block,
// canary = 1 is a number of instances.
func (b *body) percentage(name string) *float64 {
	v, rng, ok := b.value(name, 0)
	if !ok {
		return nil
	}
	if v.Type() == cty.String {
		digits, hasSign := strings.CutSuffix(v.AsString(), "%")
		if n, err := strconv.ParseFloat(digits, 64); hasSign && err == nil {
			return &n
		}
	}
	b.p.addf(rng, `%s must be a quoted percentage, such as "5%%"`, name)
	return nil
}
