package backup

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"time"

	"cube/internal/lib/backoff"
	"cube/internal/lib/outbound"
	"cube/internal/lib/signal"
	"cube/internal/lib/stall"
)

// Stores answer 503 in normal operation, and one backup makes thousands of requests. minio-go's own retries end within
// a second or two, ignore Retry-After, and don't cover a response that breaks off.
const (
	firstRetry, maxRetryDelay = 100 * time.Millisecond, 10 * time.Second
	// maxPatience stays under the five minutes after which restic repeats a request that gets no answer.
	maxPatience = 3 * time.Minute
	// maxAttempts applies if a user may be waiting and the store doesn't answer at all, as at a wrong address. Four
	// connection timeouts still fit into listTimeout.
	maxAttempts = 4
	// maxSilence is how long the store may take to begin its response, or to go on with it.
	maxSilence = time.Minute
)

// retries paces the attempts of one request. It may use a fifth of the time that the caller allows without progress.
// So a transfer gets maxPatience, and the listing with which every command begins gets seconds.
type retries struct {
	patience time.Duration
	deadline time.Time
	failures int
}

func newRetries(ctx context.Context) *retries {
	limit, ok := stall.Timeout(ctx)
	if !ok {
		limit = listTimeout
	}
	return &retries{patience: min(limit/5, maxPatience)}
}

// wait returns when it is time for the next attempt, or false if there is none. response is the header of the failed
// one, or nil if the store didn't answer.
func (r *retries) wait(ctx context.Context, response http.Header) bool {
	if r.failures == 0 {
		r.deadline = time.Now().Add(r.patience)
	}
	delay := backoff.Delay(firstRetry, min(maxRetryDelay, r.patience/5), r.failures)
	delay = delay/2 + rand.N(delay/2+1)
	delay = max(delay, outbound.RetryAfter(response, time.Now(), time.Hour))
	r.failures++
	interactive := r.patience < time.Minute
	if response == nil && interactive && r.failures >= maxAttempts {
		return false
	}
	return delay <= time.Until(r.deadline) && signal.Pause(ctx, delay)
}

// retryTransport repeats a request until the store gives a final answer. Every request to a store is idempotent.
type retryTransport struct {
	next http.RoundTripper
	// streams leaves the body of a success to the caller. All others are read here, so that they are complete.
	streams bool
}

func (t retryTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	retries := newRetries(r.Context())
	for {
		resp, err := t.attempt(r)
		var header http.Header
		var body []byte
		if err == nil {
			if t.streams && resp.StatusCode < http.StatusMultipleChoices {
				return resp, nil
			}
			header = resp.Header
			body, err = io.ReadAll(http.MaxBytesReader(nil, resp.Body, maxResponse))
			resp.Body.Close()
			resp.Body = io.NopCloser(bytes.NewReader(body))
		}
		if err != nil {
			if isFinal(err) || !retries.wait(r.Context(), header) {
				return nil, err
			}
			continue
		}
		if !asksForRetry(resp.StatusCode, body) || !retries.wait(r.Context(), header) {
			return resp, nil
		}
	}
}

// isFinal reports whether an error shows that the address is wrong.
func isFinal(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, noTLS := errors.AsType[tls.RecordHeaderError](err)
	_, tooLarge := errors.AsType[*http.MaxBytesError](err)
	return untrusted || noTLS || tooLarge || errors.Is(err, errPublicAddress)
}

func asksForRetry(status int, body []byte) bool {
	switch status {
	case http.StatusRequestTimeout, http.StatusTooManyRequests:
		return true
	case http.StatusBadRequest: // That is how AWS ends an upload that has paused.
		return bytes.Contains(body, []byte("<Code>RequestTimeout</Code>"))
	case http.StatusNotImplemented, http.StatusInsufficientStorage:
		return false
	}
	return status >= http.StatusInternalServerError
}

// attempt sends the request once. A read of the response fails if it has waited for maxSilence.
func (t retryTransport) attempt(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	resp, err := t.next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		cancel(nil)
		return nil, err
	}
	silence := time.AfterFunc(maxSilence, func() { cancel(errors.New("the store has stopped sending")) })
	silence.Stop()
	resp.Body = &watchedBody{body: resp.Body, silence: silence, cancel: cancel}
	return resp, nil
}

type watchedBody struct {
	body    io.ReadCloser
	silence *time.Timer
	cancel  context.CancelCauseFunc
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.silence.Reset(maxSilence)
	defer b.silence.Stop()
	return b.body.Read(p)
}

func (b *watchedBody) Close() error {
	defer b.cancel(nil)
	return b.body.Close()
}
