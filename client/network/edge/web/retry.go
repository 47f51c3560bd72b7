package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"cube/api"
	"cube/client/network/edge/table"
	"cube/internal/model"
)

const (
	// maxReplays limits how many times a request is replayed, because the request itself may have crashed the first
	// instance.
	maxReplays = 2
	// Each replay takes replayCost units from the retry budget, and each request to an instance adds one unit back. In
	// the long run, at most a fifth of all requests are replayed.
	replayCost    = 5
	maxReplayDebt = 100 * replayCost
	instanceWait  = 10 * time.Second // long enough to cover the restart of a single instance
)

var (
	errNotSent         = errors.New("failed to connect")                       // safe to retry with any method
	errNoResponse      = errors.New("connection lost while awaiting response") // the request may have been processed
	errResponseTimeout = errors.New("timed out waiting for the response: raise the route's timeout")
	errUnavailable     = errors.New("service unavailable")
)

// RoundTrip tries instances until one responds or another attempt would be unsafe. Attempts that fail before sending
// any data put no load on the instance, so they are limited only by instanceWait.
func (x *exchange) RoundTrip(out *http.Request) (*http.Response, error) {
	if x.route.ui {
		return x.sendToServers(out)
	}
	res, err := x.sendToService(out)
	if errors.Is(err, errUnavailable) && x.followRename() {
		return x.sendToService(out)
	}
	return res, err
}

func (x *exchange) sendToService(out *http.Request) (*http.Response, error) {
	ctx := out.Context()
	pick := table.Request{Port: x.route.Port, Canary: x.route.Canary, Deadline: time.Now().Add(instanceWait)}
	service, err := x.lookup(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnavailable, err)
	}
	pick.Sticky = x.stickyInstance(service.Spec())
	if own := x.client.signedIn.Load(); own != nil && pick.Sticky == 0 {
		pick.Sticky = own.pool.backend.ID
	}
	var last error
	for replays := 0; ctx.Err() == nil; {
		out.Body, err = x.body.open()
		if err != nil {
			return nil, cmp.Or(last, err)
		}
		backend, err := service.Pick(ctx, pick)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errUnavailable, cmp.Or(last, err))
		}
		pool := x.proxy.poolFor(backend)
		x.startCounting(backend)
		x.version = backend.Version()
		res, err := x.attempt(out, pool, service.Spec())
		if err == nil {
			if x.route.Sticky && backend.ID != pick.Sticky {
				x.stickTo(backend.ID)
			}
			return res, nil
		}
		x.stopCounting()
		backend.Release()
		last = fmt.Errorf("instance at %s: %w", backend.Addr, err)
		pick.Tried = append(pick.Tried, backend)
		x.unreachable = errors.Is(err, errNotSent)
		if errors.Is(err, errNotSent) {
			if time.Now().After(pick.Deadline) {
				return nil, fmt.Errorf("%w: %w", errUnavailable, last)
			}
			continue
		}
		mayReplay := errors.Is(err, errNoResponse) && x.replayable() && replays < maxReplays
		if !mayReplay || !pool.admitReplay(ctx) {
			return nil, last
		}
		replays++
		pick.Deadline = time.Now().Add(instanceWait)
	}
	return nil, ctx.Err()
}

func (x *exchange) lookup(ctx context.Context) (*table.Service, error) {
	t := x.proxy.config.Table
	if !t.Known(x.route.Service) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, instanceWait)
		defer cancel()
	}
	return t.Lookup(ctx, x.route.Service)
}

// attempt sends the request to one instance. On success, x.response is responsible for releasing the backend.
func (x *exchange) attempt(out *http.Request, p *pool, service *model.Service) (res *http.Response, err error) {
	cancel := func() {}
	x.unhealthy = nil
	for _, port := range service.Ports {
		if port.CloseUnhealthy && port.Label == x.route.Port {
			x.unhealthy = p.backend.Unhealthy()
			out, cancel = cancelWith(out, x.unhealthy)
		}
	}
	if p.replayDebt.Load() > 0 {
		p.replayDebt.Add(-1)
	}
	if x.route.Protocol == api.RouteH2C && out.Header["Upgrade"] == nil {
		res, err = p.sendH2C(out, x)
	} else {
		res, err = p.sendHTTP1(out, x)
	}
	if err != nil {
		cancel()
		return nil, err
	}
	x.response = responseBody{source: res.Body, backend: p.backend, cancel: cancel}
	return res, nil
}

func cancelWith(r *http.Request, trigger context.Context) (*http.Request, func()) {
	ctx, cancel := context.WithCancel(r.Context())
	stop := context.AfterFunc(trigger, cancel)
	return r.WithContext(ctx), func() {
		stop()
		cancel()
	}
}

// replayable reports whether the request may be sent again after an instance has received it.
func (x *exchange) replayable() bool {
	switch x.in.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return !x.body.streamed()
	}
	return !x.body.streamed() && x.in.Header.Get("Idempotency-Key") != ""
}

// admitReplay reports whether the retry budget allows a replay, and deducts the cost if so. The budget keeps retries
// from adding load to an overloaded service. Requests to a dead instance are exempt, since they all fail at once.
func (p *pool) admitReplay(ctx context.Context) bool {
	if ctx.Err() != nil {
		return false
	}
	if p.replayDebt.Add(replayCost) <= maxReplayDebt {
		return true
	}
	p.replayDebt.Add(-replayCost)
	dead, _, _ := p.probes.Do("", func() (any, error) { return p.probeDead(), nil })
	return dead.(bool)
}

func (p *pool) probeDead() bool {
	conn, err := p.dial(context.Background())
	if err != nil {
		return true
	}
	defer conn.Close()
	// A successful dial doesn't prove that the instance is alive. A dying process may close its listener last, and
	// docker-proxy accepts connections even if the container is dead.
	_ = conn.SetReadDeadline(time.Now().Add(250 * time.Millisecond))
	_, err = conn.Read(make([]byte, 1))
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}
