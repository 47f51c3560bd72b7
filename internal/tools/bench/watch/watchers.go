package watch

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"cube/internal/lib/signal"
	"cube/internal/protocol/local"
)

const (
	maxConcurrentDials = 128     // Dials are limited to avoid overflowing the server's listen backlog.
	maxResponse        = 1 << 20 // Responses in this benchmark are far smaller than this limit.
)

// round records when the clients observed one change. It is sent to the parent process as a line of JSON. Times are
// Unix nanoseconds, so they are comparable across processes.
type round struct {
	Index     uint64 // index in the first response
	Different int    // number of responses with a different index
	Length    uint64 // length of the longest body
	At        []int64
}

// Watchers opens n connections to the HTTP API at the given address. Each connection sends a blocking query that waits
// for a change after the given index. The query argument is the request path and must end in "?" or "&". The queries
// are reissued after each round of responses.
//
// Watchers prints "ready" once all queries have been sent, and a line of JSON after each round. It returns when ctx is
// done or the parent process closes the input pipe.
func Watchers(ctx context.Context, address, query string, index uint64, n int, in io.Reader, out io.Writer) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() { // This goroutine exits when the parent closes the pipe.
		io.Copy(io.Discard, in)
		stop()
	}()
	s := &connGroup{address: address, query: query, n: n, responses: make(chan response, n)}
	if err := s.open(ctx); err != nil {
		return err
	}
	defer s.close()
	return s.watch(ctx, index, out)
}

type response struct {
	index, length uint64
	at            int64
	err           error
}

// connGroup is a set of connections that send the same query.
type connGroup struct {
	address, query string
	n              int
	conns          []net.Conn
	responses      chan response
}

func (s *connGroup) open(ctx context.Context) error {
	s.conns = make([]net.Conn, s.n)
	var next atomic.Int64
	errs := make([]error, maxConcurrentDials)
	var all sync.WaitGroup
	for w := range maxConcurrentDials {
		all.Go(func() {
			for i := next.Add(1) - 1; i < int64(s.n) && errs[w] == nil; i = next.Add(1) - 1 {
				s.conns[i], errs[w] = s.dial(ctx)
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		s.close()
		return fmt.Errorf("failed to open %d connections to %s: %w", s.n, s.address, err)
	}
	return nil
}

// dial connects to the server's Unix socket, which needs no token. It waits while the socket's backlog is full.
func (s *connGroup) dial(ctx context.Context) (net.Conn, error) {
	for {
		conn, err := local.Dial(ctx, s.address)
		if !errors.Is(err, syscall.EAGAIN) || !signal.Pause(ctx, 10*time.Millisecond) {
			return conn, err
		}
	}
}

func (s *connGroup) close() {
	for _, c := range s.conns {
		if c != nil {
			c.Close()
		}
	}
}

// watch repeats the blocking query on every connection until ctx is done. All connections wait on the same index, as
// up-to-date clients would.
func (s *connGroup) watch(ctx context.Context, index uint64, out io.Writer) error {
	defer context.AfterFunc(ctx, s.close)()
	for first := true; ; first = false {
		var round round
		var all sync.WaitGroup
		request := fmt.Appendf(nil, "GET %sindex=%d&wait=10m HTTP/1.1\r\nHost: localhost\r\n\r\n", s.query, index)
		for _, c := range s.conns {
			if _, err := c.Write(request); err != nil {
				return ignoreIfCanceled(ctx, fmt.Errorf("failed to send the query: %w", err))
			}
		}
		for _, c := range s.conns {
			all.Go(func() { s.responses <- receive(c) })
		}
		if first {
			fmt.Fprintln(out, "ready")
		} else {
			fmt.Fprintln(out, "again")
		}
		all.Wait()
		for range s.n {
			a := <-s.responses
			if a.err != nil {
				return ignoreIfCanceled(ctx, a.err)
			}
			round.At = append(round.At, a.at)
			if round.Index == 0 {
				round.Index = a.index
			}
			if a.index != round.Index {
				round.Different++
			}
			index, round.Length = max(index, a.index), max(round.Length, a.length)
		}
		if err := json.NewEncoder(out).Encode(round); err != nil {
			return fmt.Errorf("failed to report a round: %w", err)
		}
	}
}

// ignoreIfCanceled returns nil if ctx is done, and err otherwise.
func ignoreIfCanceled(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// receive reads one complete HTTP response.
func receive(c net.Conn) response {
	// Allocate the buffer only when there is something to read, to avoid holding thousands of idle buffers.
	var one [1]byte
	if _, err := io.ReadFull(c, one[:]); err != nil {
		return response{err: fmt.Errorf("failed waiting for a response: %w", err)}
	}
	r := bufio.NewReader(io.MultiReader(bytes.NewReader(one[:]), c))
	var index, length uint64
	for n := 0; ; n++ {
		line, err := r.ReadSlice('\n')
		if err != nil {
			return response{err: fmt.Errorf("failed to read a response: %w", err)}
		}
		line = bytes.TrimRight(line, "\r\n")
		if n == 0 && !bytes.HasPrefix(line, []byte("HTTP/1.1 200 ")) {
			return response{err: fmt.Errorf("unexpected response %q", line)}
		}
		if len(line) == 0 {
			break
		}
		key, value, _ := bytes.Cut(line, []byte(": "))
		switch string(key) {
		case "X-Cube-Index":
			index, err = strconv.ParseUint(string(value), 10, 64)
		case "Content-Length":
			length, err = strconv.ParseUint(string(value), 10, 64)
		}
		if err != nil {
			return response{err: fmt.Errorf("failed to read a response: %q: %w", line, err)}
		}
	}
	if index == 0 || length == 0 || length > maxResponse {
		return response{err: fmt.Errorf("invalid response with index %d and length %d", index, length)}
	}
	if _, err := r.Discard(int(length)); err != nil {
		return response{err: fmt.Errorf("failed to read a response: %w", err)}
	}
	return response{index: index, length: length, at: time.Now().UnixNano()}
}
