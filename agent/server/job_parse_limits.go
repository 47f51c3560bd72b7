package server

import (
	"context"
	"runtime"

	"cube/api"
)

const (
	// maxParses is the maximum number of submissions being parsed or queued. Additional submissions are rejected.
	maxParses = 64
	// maxFileName limits the length of the file name stored with each job version. It matches the maximum path length
	// on Linux.
	maxFileName = 4 << 10
)

// parseLimiter limits concurrent parsing, which is the most CPU-intensive kind of request.
type parseLimiter struct {
	admitted chan struct{} // semaphore for queued and running parsers
	running  chan struct{}
}

func newParseLimiter() *parseLimiter {
	return &parseLimiter{admitted: make(chan struct{}, maxParses), running: make(chan struct{}, runtime.GOMAXPROCS(0))}
}

// acquire waits for a free slot, which the caller must release when done. It returns a CodeBusy error if the queue is
// full.
func (g *parseLimiter) acquire(ctx context.Context) (release func(), err error) {
	select {
	case g.admitted <- struct{}{}:
	default:
		return nil, api.Errorf(api.CodeBusy,
			"too many task files are waiting to be parsed (%d). Nothing was changed; try again",
			maxParses)
	}
	select {
	case g.running <- struct{}{}:
	case <-ctx.Done():
		<-g.admitted
		return nil, ctx.Err()
	}
	return func() { <-g.running; <-g.admitted }, nil
}

// beginParse checks a file's size and waits for a free parser, which the caller must release when done.
func (s *Server) beginParse(ctx context.Context, source, fileName string) (release func(), err error) {
	if len(fileName) > maxFileName {
		return nil, api.Errorf(api.CodeTooLarge, "the file name must not exceed %d bytes, got %d", maxFileName,
			len(fileName))
	}
	if len(source) > api.MaxSourceBytes {
		return nil, api.Errorf(api.CodeTooLarge, "%s must not exceed %d bytes, got %d", fileName, api.MaxSourceBytes,
			len(source))
	}
	return s.parseLimiter.acquire(ctx)
}
