package outcome

import (
	"net/http"
	"net/netip"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

var (
	shop    = rpc.RouteKey{Service: "shop.shop", Pattern: "shop.test"}
	ingress = model.Ingress{Routes: []model.IngressRoute{{Route: api.Route{Host: "shop.test"}, Service: shop.Service}}}
)

type visitor struct {
	Recorder
	now time.Time
}

func newVisitor() *visitor {
	v := &visitor{now: time.Now()}
	v.SetIngress(&ingress)
	return v
}

// gets repeats the pattern of outcomes, and reports whether the route was failing at any time.
func (v *visitor) gets(pattern string, every, during time.Duration) (failed bool) {
	outcomes := map[byte]api.RequestOutcome{'2': api.OutcomeServed, '4': api.OutcomeRejected, '5': api.OutcomeError,
		'-': api.OutcomeAbandoned, 'h': api.OutcomeAbandoned}
	for i := range int(during / every) {
		q := Request{Route: shop, Outcome: outcomes[pattern[i%len(pattern)]], Fingerprint: Fingerprint{URL: 1}}
		if pattern[i%len(pattern)] == '-' { // a long poll, unlike a page that hangs
			q.URL = 2
		}
		v.Record(q, v.now)
		v.now = v.now.Add(every)
		failed = failed || v.fails()
	}
	return failed
}

func (v *visitor) fails() bool { return len(v.failing(v.now)) > 0 }

func TestWhichRoutesFail(t *testing.T) {
	const often = 100 * time.Millisecond
	for name, c := range map[string]struct {
		pattern       string
		every, during time.Duration
		want          bool
	}{
		"all fail":                {"5", often, 25 * time.Second, true},
		"half fail":               {"25", often, 30 * time.Second, true},
		"half of a few fail":      {"25", 3 * time.Second, 50 * time.Second, true},
		"half of even fewer fail": {"52", 6 * time.Second, time.Minute, true},
		"only a monitor calls":    {"5", 5 * time.Minute, 15 * time.Minute, true},
		"a scanner can't hide":    {"4444444445", often, 25 * time.Second, true},
		"all visitors give up":    {"-", 5 * time.Second, 30 * time.Second, true},
		"long polls end":          {"---2", time.Second, time.Hour, false},
		"half hang":               {"2h", often, 30 * time.Second, true},
		"pages aren't found":      {"4", time.Second, time.Hour, false},
		"background errors":       {"2222222225", time.Second, time.Hour, false},
		"a restart is too short":  {"5", often, 14 * time.Second, false},
	} {
		v := newVisitor()
		v.gets("2", c.every, time.Minute)
		if got := v.gets(c.pattern, c.every, c.during); got != c.want {
			t.Errorf("%s: failing = %t", name, got)
		}
		v.gets("2", time.Second, 30*time.Second)
		if v.fails() {
			t.Errorf("%s: no recovery", name)
		}
	}
}

func TestOnlyRealFailuresCount(t *testing.T) {
	const customer, scanner = 1, 2
	send := func(from int, method, path string, changes ...func(*Request)) Request {
		q := Request{Route: shop, Outcome: api.OutcomeError, Version: 1, HasBody: method == "POST",
			FrontPage:   method == "GET" && path == "/",
			Fingerprint: FingerprintOf(netip.AddrFrom4([4]byte{10, 0, 0, byte(from)}), method, path)}
		for _, change := range changes {
			change(&q)
		}
		return q
	}
	odd := func(q *Request) { q.Odd = true }
	header := func(q *Request) { q.Headers = HashHeaders(http.Header{"X-Odd": {"1"}}) }
	gets := func(o api.RequestOutcome) func(*Request) { return func(q *Request) { q.Outcome = o } }
	word := func(i int) string { return "/" + string(rune('a'+i)) }
	site := []Request{send(customer, "GET", "/"), send(customer, "GET", "/item/1"), send(customer, "POST", "/orders")}
	for name, c := range map[string]struct {
		served        []Request
		failing       func(i int) Request
		alarm, sample bool
	}{
		"odd method":       {nil, func(int) Request { return send(scanner, "PROPFIND", "/", odd) }, false, false},
		"from a botnet":    {site, func(i int) Request { return send(10+i, "HEAD", "/", odd) }, false, false},
		"odd path":         {site, func(int) Request { return send(scanner, "GET", "/.env") }, false, true},
		"odd ID":           {site, func(int) Request { return send(scanner, "GET", "/item/1'") }, false, false},
		"odd body":         {site, func(int) Request { return send(scanner, "POST", "/orders") }, false, false},
		"odd header":       {site, func(int) Request { return send(customer, "GET", "/", header) }, false, false},
		"scan of new site": {nil, func(i int) Request { return send(scanner, "GET", word(i)) }, false, true},
		"closed connection": {site, func(int) Request {
			return send(scanner, "GET", "/%00", gets(api.OutcomeNoAnswer))
		}, false, true},
		"held connection": {site, func(int) Request {
			return send(scanner, "GET", "/events", gets(api.OutcomeAbandoned))
		}, false, true},

		"page breaks":            {site, func(int) Request { return send(3, "GET", "/item/1") }, true, true},
		"API breaks":             {site, func(int) Request { return send(customer, "POST", "/orders") }, true, true},
		"for new customers":      {site, func(i int) Request { return send(10+i, "POST", "/orders") }, true, true},
		"new page is broken":     {site, func(i int) Request { return send(10+i, "GET", word(i)) }, true, true},
		"front page never ran":   {site[1:], func(int) Request { return send(3, "GET", "/") }, true, true},
		"site broken from start": {nil, func(int) Request { return send(3, "GET", "/health") }, true, true},
		"API broken from start":  {nil, func(int) Request { return send(3, "POST", "/orders") }, true, true},
		"WebDAV breaks": {[]Request{send(customer, "PROPFIND", "/", odd)}, func(int) Request {
			return send(customer, "PROPFIND", "/", odd)
		}, true, true},
		"no instance": {site, func(i int) Request {
			return send(scanner, "PROPFIND", word(i), odd, gets(api.OutcomeNoInstance))
		}, true, true},
	} {
		v := newVisitor()
		for _, q := range c.served {
			q.Outcome = api.OutcomeServed
			v.Record(q, v.now)
		}
		alarm := false
		for i := range 8 {
			v.now = v.now.Add(7 * time.Second)
			v.Record(c.failing(i), v.now)
			alarm = alarm || v.fails()
		}
		samples, _ := v.RequestSamples(t.Context(), shop.Service)
		if sample := len(samples) > len(c.served); alarm != c.alarm || sample != c.sample {
			t.Errorf("%s: alarm = %t, sampled = %t", name, alarm, sample)
		}
	}
}

func TestFailureEndsWithoutTraffic(t *testing.T) {
	for name, end := range map[string]func(*visitor){
		"one success": func(v *visitor) { v.gets("2", 50*time.Second, 50*time.Second) },
		"silence":     func(v *visitor) { v.now = v.now.Add(forgetAfter) },
		"maintenance": func(v *visitor) {
			v.SetIngress(&model.Ingress{Routes: ingress.Routes,
				Maintenance: []model.IngressMaintenance{{Host: "shop.test"}}})
			v.gets("5", time.Second, time.Minute)
			v.SetIngress(&ingress)
		},
	} {
		v := newVisitor()
		v.gets("5", time.Second, 62*time.Second)
		v.SetIngress(&ingress)
		if !v.fails() {
			t.Fatal("the route doesn't fail")
		}
		end(v)
		if v.fails() {
			t.Errorf("it still fails after %s", name)
		}
	}
}

func TestAPauseIsNoRecovery(t *testing.T) {
	v := newVisitor()
	v.gets("52", time.Second, time.Minute)
	v.now = v.now.Add(forgetAfter / 2)
	if !v.fails() {
		t.Error("the route has recovered without a request")
	}
}

func request(path string) Request {
	return Request{Route: shop, Outcome: api.OutcomeServed, Version: 1,
		Fingerprint: FingerprintOf(netip.Addr{}, "GET", shop.Pattern, path, "")}
}

func TestPagesIgnoreIDs(t *testing.T) {
	a, b, c := request("/item/a17/edit"), request("/item/2-b/edit"), request("/item/a17/view")
	if a.Page != b.Page || a.URL == b.URL || a.Page == c.Page {
		t.Errorf("fingerprints: %v, %v, %v", a, b, c)
	}
}

func TestFloodIsCheapAndKeepsOtherSamples(t *testing.T) {
	v := newVisitor()
	v.Record(request("/"), v.now)
	if n := testing.AllocsPerRun(1000, func() { v.Record(request("/flood"), v.now) }); n > 0 {
		t.Errorf("%v allocations for each request", n)
	}
	if got, _ := v.RequestSamples(t.Context(), shop.Service); len(got) != 1+perSecond {
		t.Errorf("%d samples", len(got))
	}
}

func BenchmarkRecord(b *testing.B) {
	v := newVisitor()
	for b.Loop() {
		v.Record(request("/products/1234/reviews"), v.now)
	}
}
