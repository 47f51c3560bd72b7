package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

const (
	// newTokenWait is how long to wait for the node to provide the new token. The node needs two seconds, and ten more
	// if its first attempt fails.
	newTokenWait = 15 * time.Second
	maxRefusal   = 64 << 10 // bytes
)

// rereadingTransport keeps a task's requests working when its token is replaced. The servers have done nothing with a
// request that they refuse for this reason, so any request may be repeated.
type rereadingTransport struct {
	current atomic.Pointer[bearerTransport]
	reread  func() (string, error)
}

func newRereadingTransport(first bearerTransport, reread func() (string, error)) *rereadingTransport {
	t := &rereadingTransport{reread: reread}
	t.current.Store(&first)
	return t
}

func (t *rereadingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	bearer := *t.current.Load()
	response, err := bearer.RoundTrip(r)
	if err != nil || response.StatusCode != http.StatusUnauthorized {
		return response, err
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxRefusal))
	response.Body.Close()
	if err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	var refusal api.Error
	if json.Unmarshal(body, &refusal) != nil || refusal.Code != api.CodeTokenReplaced {
		return response, nil
	}
	bearer.secret = t.awaitNewSecret(r.Context(), bearer.secret)
	if bearer.secret == "" {
		return response, nil
	}
	t.current.Store(&bearer)
	r = r.Clone(r.Context())
	if r.GetBody != nil {
		r.Body, err = r.GetBody()
		if err != nil {
			return nil, err
		}
	} else if r.Body != nil && r.Body != http.NoBody {
		return response, nil // The upload can't be read again.
	}
	return t.RoundTrip(r) // The new token may be replaced too.
}

// awaitNewSecret returns the secret that replaces old, or "" if none arrives.
func (t *rereadingTransport) awaitNewSecret(ctx context.Context, old string) string {
	ctx, cancel := context.WithTimeout(ctx, newTokenWait)
	defer cancel()
	for {
		if secret, err := t.reread(); err == nil && secret != old {
			return secret
		}
		if !signal.Pause(ctx, retryPause) {
			return ""
		}
	}
}
