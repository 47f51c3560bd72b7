package server

import (
	"context"
	"errors"
	"net/http"
	"time"

	"cube/api"
	"cube/internal/signal"
)

// LeaderWait is how long a request waits for a leader to be elected. Most elections finish within this time.
const LeaderWait = 5 * time.Second

// notWritten reports whether a failed request is known to have had no effect and is therefore safe to retry.
func notWritten(err error) bool {
	return api.CodeOf(err) == api.CodeNotLeader || errors.Is(err, ErrNotSent)
}

// callLeader calls the local function if this server is the leader, and the remote function otherwise. It repeats the
// call after retryable errors and gives up if no leader responds within LeaderWait.
func callLeader[T any](ctx context.Context, s *Server, retryable func(error) bool, local func() (T, error),
	remote func(leader string) (T, error)) (out T, err error) {
	answered := signal.Retry(ctx, LeaderWait, s.LeaderChanged, func() (done, attempted bool) {
		leader, self, known := s.LeaderInfo()
		switch {
		case self:
			out, err = local()
		case known:
			out, err = remote(leader.ID)
		default:
			return false, false
		}
		return err == nil || !retryable(err), true
	})
	switch {
	case answered:
		return out, err
	case ctx.Err() != nil:
		return out, ctx.Err()
	}
	return out, api.Errorf(api.CodeNoLeader, "the cluster has no leader: nothing was written, try again")
}

// transport sends HTTP requests to another server.
type transport struct {
	peers *peers
	id    string
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	s, err := t.peers.get(r.Context(), t.id)
	if err != nil {
		if r.Body != nil {
			r.Body.Close() // a RoundTripper must close the body even on errors
		}
		return nil, err
	}
	return s.Transport().RoundTrip(r)
}

// Transport returns an HTTP transport for the given server. The transport keeps a session open and reconnects if the
// session fails. Its errors wrap ErrNotSent if the request definitely did not reach the server.
func (s *Server) Transport(serverID string) http.RoundTripper { return transport{s.peers, serverID} }

// relay sends requests to a node via the server that holds the node's session.
type relay struct {
	via  http.RoundTripper
	node string
}

func (t relay) RoundTrip(r *http.Request) (*http.Response, error) {
	out := r.Clone(r.Context())
	out.URL.Path = "/v1/relay/" + t.node + r.URL.Path
	out.URL.RawPath = ""
	return t.via.RoundTrip(out)
}
