package jobspec

import (
	"strconv"
	"strings"

	"github.com/zclconf/go-cty/cty"

	"cube/api"
)

func readRoutes(b *body, t *api.Task) {
	b.each("route", 1, func(r *body) {
		const inLabel = `; write the host and path in the label, as in route "example.com/shop"`
		r.hints = map[string]string{"host": inLabel, "path": inLabel}
		route := api.NewRoute(r.block.Labels[0])
		r.text("port", &route.Port)
		r.text("protocol", &route.Protocol)
		r.text("tls", &route.TLS)
		r.boolean("strip", &route.Strip)
		r.boolean("sticky", &route.Sticky)
		route.Canary = r.percentage("canary")
		r.text("redirect", &route.Redirect)
		r.stringMap("headers", &route.Headers, 0)
		r.stringMap("request_headers", &route.RequestHeaders, 0)
		t.Routes = append(t.Routes, route)
	})
}

func readExposes(b *body, t *api.Task) {
	b.each("expose", 1, func(r *body) {
		label := r.block.Labels[0]
		number, err := strconv.Atoi(label)
		if err != nil || strconv.Itoa(number) != label {
			r.p.addf(r.block.LabelRanges[0], `expose requires a port number, as in expose "5432", got %.40q`, label)
		}
		e := api.Expose{Listen: number}
		r.text("port", &e.Port)
		r.boolean("proxy_protocol", &e.ProxyProtocol)
		r.stringList("from", &e.From, 0)
		if a := r.attr("from"); a != nil && len(e.From) == 0 && !r.hasErrors() {
			r.p.addf(a.Expr.Range(), "from must not be empty; remove it to allow every address")
		}
		t.Exposes = append(t.Exposes, e)
	})
}

// percentage reads a value such as "5%". It refuses plain numbers, because canary = 1 in an update block is a count.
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
