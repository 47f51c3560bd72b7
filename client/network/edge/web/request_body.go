package web

import (
	"bytes"
	"io"
	"net/http"
	"sync"
	"time"
)

// requestBody holds a request's body, which is either empty, buffered or streamed. Small bodies are buffered so that
// they can be replayed and a slow client doesn't tie up an instance.
type requestBody struct {
	stream   *bodyStream // nil if the body is empty
	buffered []byte
}

func (x *exchange) readBody() (err error) {
	length := x.in.ContentLength
	if length == 0 {
		return nil
	}
	s := &bodyStream{source: x.in.Body, control: http.NewResponseController(x.w), untimed: x.isGRPC(),
		frames: x.client.frames.Load(), charge: &x.charge}
	x.body.stream = s
	// ReverseProxy closes the body at the end. That would wait for a pending Read, and so hold back the response.
	x.in.Body = io.NopCloser(x.in.Body)
	if length < 0 || length > maxBufferedBody {
		return s.control.EnableFullDuplex() // The instance may respond before the body ends.
	}
	x.charge.add(length)
	x.body.buffered, err = io.ReadAll(s)
	return err
}

func (b *requestBody) streamed() bool { return b.stream != nil && b.buffered == nil }

// open returns the body for another attempt. It fails if part of a streamed body has already been consumed.
func (b *requestBody) open() (io.ReadCloser, error) {
	if b.stream == nil {
		return nil, nil
	}
	if b.buffered != nil {
		return io.NopCloser(bytes.NewReader(b.buffered)), nil
	}
	b.stream.mu.Lock()
	defer b.stream.mu.Unlock()
	if b.stream.started {
		return nil, errNoResponse
	}
	return b.stream, nil
}

// failure returns the error from reading the client's request body, if any.
func (b *requestBody) failure() error {
	if b.stream == nil {
		return nil
	}
	b.stream.mu.Lock()
	defer b.stream.mu.Unlock()
	if err := b.stream.err; err != io.EOF && err != http.ErrBodyReadAfterClose {
		return err
	}
	return nil
}

// bodyStream reads a request body with a timeout for each read. Unlike the body provided by net/http, it can be
// interrupted.
type bodyStream struct {
	source  io.Reader
	control *http.ResponseController // must not be used once err is set, since the handler may have returned
	untimed bool
	frames  *frameMeter // nil in HTTP/1
	charge  *requestCharge
	reading sync.WaitGroup

	mu      sync.Mutex
	started bool
	err     error
	buffer  int // the size of the largest buffer that was passed to Read
}

func (s *bodyStream) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return 0, s.err
	}
	s.started = true
	if len(p) > s.buffer {
		s.charge.add(int64(len(p) - s.buffer))
		s.buffer = len(p)
	}
	s.setDeadline(time.Now().Add(idleTimeout))
	s.reading.Add(1)
	s.mu.Unlock()
	n, err := s.source.Read(p)
	s.reading.Done()
	if s.frames != nil {
		s.frames.readBody(n)
	}
	s.mu.Lock()
	if s.err == nil {
		s.err = err
	}
	if s.err == nil {
		s.setDeadline(time.Time{})
	}
	return n, s.err
}

func (s *bodyStream) setDeadline(t time.Time) {
	if !s.untimed {
		_ = s.control.SetReadDeadline(t)
	}
}

func (s *bodyStream) complete() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err == io.EOF
}

// Close interrupts Read, except in HTTP/1, where doing so would also cancel the response. If the body hasn't been read
// yet, it stays open for the next attempt.
func (s *bodyStream) Close() error {
	s.mu.Lock()
	started := s.started
	s.mu.Unlock()
	if started && s.frames != nil {
		s.detach()
	}
	return nil
}

// detach interrupts any pending Read, waits for it to return, and makes later reads fail.
func (s *bodyStream) detach() {
	s.mu.Lock()
	if s.err == nil {
		s.err = http.ErrBodyReadAfterClose
		_ = s.control.SetReadDeadline(time.Unix(1, 0))
	}
	s.mu.Unlock()
	s.reading.Wait()
}
