package web

import (
	"math"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"

	"cube/api"
	"cube/internal/lib/budget"
	"cube/internal/model"
)

const (
	maxRateBuckets   = 100_000 // the clients that were quiet for the longest time are forgotten
	rateBucketBytes  = 300
	guessesPerMinute = 20 // wrong passwords from one address
)

// admission holds a route's restrictions in parsed form.
type admission struct {
	from   []netip.Prefix
	limit  rateLimit
	secret string // full name
}

func newAdmission(r *model.IngressRoute) *admission {
	a := &admission{secret: api.RootNamespaceOf(r.Job).Qualify(r.PasswordSecret())}
	a.limit.subject = r.Pattern()
	a.limit.requests, a.limit.per = r.Rate()
	for _, text := range r.From {
		network, _ := netip.ParsePrefix(text) // An invalid one contains no address.
		a.from = append(a.from, network)
	}
	return a
}

// admit applies the route's restrictions. It returns 0, or the status of a refusal whose headers it has set.
func (x *exchange) admit() int {
	a := x.route.admission
	if a == nil {
		return 0
	}
	client := x.clientAddress()
	if len(a.from) > 0 && !x.isFrom(a.from, client) {
		return http.StatusForbidden
	}
	if a.limit.requests > 0 {
		if wait := x.proxy.rates.take(a.limit, client, 1); wait > 0 {
			return x.retryAfter(wait)
		}
	}
	switch {
	case x.route.Password == "" && x.route.Auth == "", x.route.Stopped:
		return 0
	case !x.origin.https && x.proxy.config.Table.Certificates().HTTPSOnly[x.route.Host]:
		x.proxy.log.log(hclog.Warn, "refusing plain HTTP requests, because the route's password or gateway needs HTTPS",
			"route", x.route.Pattern())
		x.w.Header().Set("Retry-After", "60")
		return http.StatusServiceUnavailable
	case x.route.Password == "":
		return 0
	}
	return x.checkPassword(a.secret, client)
}

func (x *exchange) isFrom(networks []netip.Prefix, client netip.Addr) bool {
	dialed, ok := x.in.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if apparent := x.proxy.config.Apparent; ok && apparent != nil && !x.origin.trusted {
		client = apparent(client, dialed.AddrPort().Addr().Unmap().WithZone(""))
	}
	return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(client) })
}

func (x *exchange) checkPassword(secret string, client netip.Addr) int {
	verifier, known := x.proxy.config.Table.Certificates().Passwords[secret]
	if !known {
		x.proxy.log.log(hclog.Warn, "refusing requests, because this edge doesn't have the route's password",
			"route", x.route.Pattern())
		return http.StatusServiceUnavailable
	}
	if _, password, sent := x.in.BasicAuth(); sent {
		wrong := 1
		if verifier.Accepts(password) {
			wrong = 0
		}
		// The limit also applies to the right password. Otherwise, an attacker could keep guessing beyond the limit.
		guesses := rateLimit{"secret " + secret, guessesPerMinute, time.Minute}
		if wait := x.proxy.rates.take(guesses, client, wrong); wait > 0 {
			return x.retryAfter(wait)
		}
		if wrong == 0 {
			delete(x.in.Header, "Authorization")
			return 0
		}
	}
	x.w.Header().Set("WWW-Authenticate", `Basic realm="`+x.route.Pattern()+`", charset="UTF-8"`)
	return http.StatusUnauthorized
}

func (x *exchange) retryAfter(wait time.Duration) (status int) {
	x.w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(wait.Seconds()))))
	return http.StatusTooManyRequests
}

// rateLimit allows a burst of requests, and then the same number in each period.
type rateLimit struct {
	subject  string
	requests int
	per      time.Duration
}

type rateKey struct {
	rateLimit
	client netip.Addr
}

// rateBuckets has a token bucket for each limit and client.
type rateBuckets struct {
	limit int // of buckets

	mu      sync.Mutex
	buckets *simplelru.LRU[rateKey, *rate.Limiter]
}

// take takes n tokens, which is 0 or 1. If the bucket is empty, it returns the time until the next token.
func (b *rateBuckets) take(limit rateLimit, client netip.Addr, n int) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.buckets == nil {
		b.buckets, _ = simplelru.NewLRU[rateKey, *rate.Limiter](b.limit, nil) // The size is positive.
	}
	key := rateKey{limit, budget.Network(client)}
	interval := limit.per / time.Duration(limit.requests)
	bucket, ok := b.buckets.Get(key)
	if !ok {
		bucket = rate.NewLimiter(rate.Every(interval), limit.requests)
		b.buckets.Add(key, bucket)
	}
	now := time.Now()
	if missing := 1 - bucket.TokensAt(now); missing > 0 {
		return max(1, time.Duration(missing*float64(interval)))
	}
	bucket.AllowN(now, n)
	return 0
}
