package restic

import (
	"cmp"
	"context"
	"io"
	"net/http"
)

// Twin takes the program's place in tests on virtual time, which can't wait for processes or sockets.
type Twin interface {
	// Transport returns a transport that calls h directly.
	Transport(h http.Handler) http.RoundTripper
	// Run does what the program does in dir with these arguments.
	Run(ctx context.Context, repository Request, dir string, args []string, stdout io.Writer) error
}

// Request sends a request for a file to a repository, and returns the body of the response.
type Request func(ctx context.Context, method, file string, body []byte) ([]byte, error)

func (r Repository) openTwin(ctx context.Context, dir *directory,
	operation func(context.Context, *session) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s := &session{twin: r.Twin, relay: newRelay(r.Handler, "twin", cancel)}
	s.relay.transport = r.Twin.Transport(s.relay)
	if dir != nil {
		s.dir = dir.path
	}
	return operation(ctx, s)
}

func (s *session) runTwin(ctx context.Context, c command) error {
	err := s.twin.Run(ctx, s.relay.request, s.dir, c.args, cmp.Or[io.Writer](c.stdout, &output{each: c.line}))
	return cmp.Or(context.Cause(ctx), s.relay.failure(), err)
}
