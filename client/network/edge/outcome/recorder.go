// Package outcome records the responses that an edge's visitors get. It decides which routes keep failing. It also
// keeps a sample of each version's requests, which the leader uses to judge a deployment.
package outcome

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// Request is a request that has got its response, or a connection to an exposed port.
type Request struct {
	Route   rpc.RouteKey
	Outcome api.RequestOutcome
	Version uint64 // of the instance that was tried last; 0 if there was none, and for connections
	Fingerprint

	// These fields help to tell a scanner's request from a real one.
	Headers   uint32 // see HashHeaders
	HasBody   bool
	Odd       bool // its method is unusual, or the program says that it doesn't implement the request
	FrontPage bool // it is a GET for the route's own path
}

// Recorder is safe for concurrent use. The zero value records nothing until SetIngress is called.
type Recorder struct {
	began signal.Broadcast // a route has begun to fail

	mu     sync.Mutex
	routes map[rpc.RouteKey]*route
	// samples outlive a route, because a new version may change its routes.
	samples map[string]*samples // by service
}

// SetIngress selects the routes that are meant to serve, and forgets the others.
func (r *Recorder) SetIngress(in *model.Ingress) {
	r.mu.Lock()
	defer r.mu.Unlock()
	routes, services := map[rpc.RouteKey]*route{}, map[string]*samples{}
	add := func(key rpc.RouteKey) { routes[key] = r.routes[key] } // nil until it gets a request
	closed := map[[2]string]bool{}
	for _, m := range in.Maintenance {
		closed[[2]string{m.Job, m.Host}] = true
	}
	for i := range in.Routes {
		x := &in.Routes[i]
		if x.Service == "" || x.ScaledToZero {
			continue
		}
		if closed[[2]string{x.Job, x.Host}] {
			continue
		}
		add(rpc.RouteKey{Service: x.Service, Pattern: x.Pattern()})
		services[x.Service] = r.samples[x.Service]
	}
	for _, p := range in.Ports {
		add(rpc.RouteKey{Service: p.Service, Exposed: p.Port})
	}
	r.routes = routes
	r.samples = services
}

// Record only allocates for the first request to a route or a version.
func (r *Recorder) Record(q Request, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	state, known := r.routes[q.Route]
	if !known {
		return
	}
	if state == nil {
		state = &route{periodEnd: now.Add(period), usual: &usual{}}
		r.routes[q.Route] = state
	}
	evidence := believed
	if q.Outcome == api.OutcomeServed {
		state.usual.noteServed(&q)
	} else if q.Outcome.Failed() {
		evidence = state.usual.noteFailed(&q, now)
	}
	wasFailing := state.failing
	if evidence == believed {
		state.add(&q, now)
	}
	if state.failing && !wasFailing {
		r.began.Notify()
	}
	saysNothingOfProgram := q.Outcome == api.OutcomeRejected || evidence == provoked
	if q.Version == 0 || saysNothingOfProgram {
		return
	}
	s := r.samples[q.Route.Service]
	if s == nil {
		s = &samples{start: now}
		r.samples[q.Route.Service] = s
	}
	s.add(q, now)
}

// FailingRoutes returns the routes that keep failing. With wait, it blocks until there is one, or until ctx is done.
func (r *Recorder) FailingRoutes(ctx context.Context, wait bool) ([]rpc.FailingRoute, error) {
	for {
		began := r.began.Wait()
		if found := r.failing(time.Now()); len(found) > 0 || !wait {
			return found, nil
		}
		if !signal.Wait(ctx, began, time.Time{}) {
			return nil, ctx.Err()
		}
	}
}

func (r *Recorder) failing(now time.Time) []rpc.FailingRoute {
	found := map[rpc.RouteKey]rpc.FailingRoute{}
	r.mu.Lock()
	for key, state := range r.routes {
		if state == nil {
			continue
		}
		state.advance(now)
		if state.failing {
			found[key] = rpc.FailingRoute{RouteKey: key, Cause: state.cause, Percent: state.percent(),
				Age: max(0, now.Sub(state.failedAt))}
		}
	}
	r.mu.Unlock()
	// Sort the routes, so that each report leaves out the same ones if there are too many.
	all := slices.SortedFunc(maps.Values(found), func(a, b rpc.FailingRoute) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Pattern+a.Exposed, b.Pattern+b.Exposed))
	})
	all = share.Interleave(all, func(f rpc.FailingRoute) (api.Root, int) { return api.ServiceNamespace(f.Service), 1 })
	return all[:min(len(all), rpc.MaxFailingRoutes)]
}

// RequestSamples returns the latest requests to each of a service's recent versions. It never fails.
func (r *Recorder) RequestSamples(_ context.Context, service string) ([]model.RequestSample, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.samples[service]; s != nil {
		return s.list(time.Now()), nil
	}
	return nil, nil
}
