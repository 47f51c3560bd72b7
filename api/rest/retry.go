package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

const (
	// retryTimeout is the RetryPolicy.Timeout of a Client. It is long enough for several slow elections.
	retryTimeout = 30 * time.Second
	retryPause   = 500 * time.Millisecond
)

// MaxInterruptions is how often [Retry] starts over with a new timeout because a request has lost its leader.
const MaxInterruptions = 10

// RetryPolicy tells [Retry] what to repeat, and for how long.
type RetryPolicy struct {
	// Retryable reports whether to repeat a request whose attempt number try, counted from 0, has failed.
	Retryable func(err error, try int) bool
	// Timeout is how long the servers may be unable to take the request. The time that a leader has worked on it
	// doesn't count, because a backup can run for hours before it is interrupted.
	Timeout time.Duration
	Waiting func(error) // optional; called whenever the timeout starts
}

// Retry repeats a request until it succeeds or the policy gives up. A client from [Connect] or [FromEnvironment] does
// this by itself. With any other, give all attempts of a write the same [api.WriteMeta.RequestID].
func Retry[T any](ctx context.Context, p RetryPolicy, request func() (T, error)) (T, error) {
	var giveUp time.Time
	interruptions := 0
	for try := 0; ; try++ {
		v, err := request()
		if err == nil {
			return v, nil
		}
		if ctx.Err() != nil && interruptions > 0 {
			return v, abandoned(err)
		}
		if ctx.Err() != nil || !p.Retryable(err, try) {
			return v, err
		}
		interrupted := api.CodeOf(err) == api.CodeUnknown
		restartsTimeout := interrupted && interruptions < MaxInterruptions
		if try == 0 || restartsTimeout {
			giveUp = time.Now().Add(p.Timeout)
			if p.Waiting != nil {
				p.Waiting(err)
			}
		}
		if interrupted {
			interruptions++
		} else if interruptions > 0 {
			// An interrupted attempt may have been applied, so the error must not claim that nothing was changed.
			err = api.Errorf(api.CodeUnknown, "an attempt was interrupted, and the last one failed: %w", err)
		}
		if time.Now().After(giveUp) {
			return v, err
		}
		if !signal.Pause(ctx, retryPause) {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return v, fmt.Errorf("%w: %w", ctx.Err(), err)
			}
			if interruptions > 0 {
				return v, abandoned(ctx.Err())
			}
			return v, ctx.Err()
		}
	}
}

// abandoned is the error of a caller that stops waiting after an attempt that may have been applied.
func abandoned(err error) error {
	return api.Errorf(api.CodeUnknown, "stopped waiting after an attempt was interrupted: %w", err)
}

// Retryable reports whether to repeat a read, or a write that its request ID protects. reached says whether a server
// has answered before. If none has, an unreachable address is probably a mistake, and should be reported at once.
func Retryable(err error, reached bool) bool {
	code := api.CodeOf(err)
	if api.NothingWritten(err) || code == api.CodeUnknown {
		return true
	}
	return code == api.CodeUnavailable && reached
}

// retrying makes a request, and repeats it if the client retries and that is safe.
func retrying[T any](ctx context.Context, c *Client, method, target string, request func() (T, error)) (T, error) {
	if !c.retries {
		return request()
	}
	retryable := func(err error, try int) bool {
		if api.NothingWritten(err) {
			return true
		}
		return repeatable(method, target) && Retryable(err, try > 0 || c.reached.Load())
	}
	return Retry(ctx, RetryPolicy{Timeout: retryTimeout, Retryable: retryable}, request)
}

// repeatable reports whether a request may be sent again, although it may have been applied. A new route is not
// repeatable until it is listed here.
func repeatable(method, target string) bool {
	return writesNothing(method, target) || isOneOf(target,
		// The servers recognize these by their request ID.
		"/v1/jobs", "/v1/jobs/{name}/stop", "/v1/jobs/{name}/scale", "/v1/jobs/{name}/restart",
		"/v1/jobs/{name}/revert", "/v1/jobs/{name}/tag", "/v1/jobs/{name}/dispatch", "/v1/allocations/{id}/stop",
		"/v1/deployments/{id}", "/v1/secrets", "/v1/secrets/{name}", "/v1/namespaces/{name}/quota",
		"/v1/nodes/{id}/eligibility")
}

// writesNothing reports whether a request is read-only.
func writesNothing(method, target string) bool {
	return method == http.MethodGet || isOneOf(target,
		"/v1/validate", "/v1/plan", "/v1/simulate", "/v1/fmt", "/v1/variables", "/v1/rebalance/plan",
		"/v1/operator/settings/plan", "/v1/operator/backups/find", "/v1/jobs/{name}/revert/plan")
}

func isOneOf(target string, patterns ...string) bool {
	route, _, _ := strings.Cut(target, "?")
	wildcards := strings.NewReplacer("{name}", "*", "{id}", "*")
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(wildcards.Replace(pattern), route) // only fails for a malformed pattern
		return matches
	})
}
