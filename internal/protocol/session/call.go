package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"cube/api"
	"cube/internal/lib/background"
)

const callOverhead = 8 << 10 // estimated memory used by a call's goroutine, in bytes

// CallFunc handles an RPC. The request and response formats depend on the method. Errors are delivered to the caller as
// *api.Error.
type CallFunc = func(ctx context.Context, method string, body []byte) ([]byte, error)

type reply struct {
	body []byte
	err  error
}

// Call invokes a method on the peer's Handler.Call. Canceling ctx also cancels the handler. If the session is closed,
// Call returns CodeUnavailable, and the peer may or may not have processed the call. Method names are limited to 255
// bytes. Serve must be running on both sides.
func (s *Session) Call(ctx context.Context, method string, body []byte) ([]byte, error) {
	if len(method) > 255 || 1+len(method)+len(body) > maxFrame {
		return nil, tooLarge(method, len(body))
	}
	replyCh := make(chan reply, 1)
	number := s.outgoing.add(replyCh)
	defer s.outgoing.remove(number)
	if s.ended() {
		return nil, s.Err()
	}
	if err := s.write(frame(frameCall, number, []byte{byte(len(method))}, []byte(method), body)); err != nil {
		return nil, s.Err()
	}
	select {
	case r := <-replyCh:
		return r.body, r.err
	case <-ctx.Done():
		if s.outgoing.remove(number) != nil {
			_ = s.write(frame(frameCancel, number)) // write closes the session on error
		}
		return nil, ctx.Err()
	case <-s.done:
	}
	select {
	case r := <-replyCh: // the response arrived just before the session closed
		return r.body, r.err
	default:
		return nil, s.Err()
	}
}

// handleResponse passes a response to the caller, unless the call was canceled.
func (s *Session) handleResponse(kind byte, number uint32, body []byte) {
	replyCh := s.outgoing.remove(number)
	if replyCh == nil {
		return
	}
	if kind == frameResponse {
		replyCh <- reply{body: body}
		return
	}
	code, message, _ := bytes.Cut(body, []byte("\n"))
	replyCh <- reply{err: api.Errorf(api.Code(code), "%s", message)}
}

// handleCall runs the handler for an incoming call in a new goroutine, which Serve waits for.
func (s *Session) handleCall(base context.Context, h Handler, number uint32, body []byte) error {
	if len(body) == 0 || len(body) < 1+int(body[0]) {
		return fmt.Errorf("%w: incomplete call", errProtocol)
	}
	methodEnd := 1 + int(body[0]) // The first byte is the length of the method name.
	method, body := string(body[1:methodEnd]), body[methodEnd:]
	size := int64(len(body) + callOverhead)
	if h.MaxCallBytes > 0 && s.callBytes.Load()+size > h.MaxCallBytes {
		return fmt.Errorf("%w: the peer's pending calls exceed %d bytes", errProtocol, h.MaxCallBytes)
	}
	ctx, cancel := context.WithCancel(base)
	err := s.incoming.start(number, cancel)
	switch {
	case errors.Is(err, errProtocol):
		cancel()
		return err
	case err != nil:
		cancel()
		s.calls.Go(func() { _ = s.write(errorFrame(number, err)) }) // write closes the session on error
		return nil
	}
	s.callBytes.Add(size)
	s.calls.Go(func() {
		background.GrowStack()
		defer s.callBytes.Add(-size)
		defer cancel()
		out, err := safeCall(ctx, h.Call, method, body)
		s.incoming.stop(number)
		if ctx.Err() != nil {
			return // the call was canceled
		}
		if err == nil && len(out) > maxFrame {
			err = tooLarge(method, len(out))
		}
		f := errorFrame(number, err)
		if err == nil {
			f = frame(frameResponse, number, out)
		}
		_ = s.write(f) // write closes the session on error
	})
	return nil
}

// safeCall runs a handler and converts a panic to an error, so that an RPC cannot crash the agent.
func safeCall(ctx context.Context, call CallFunc, method string, body []byte) (out []byte, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = api.Errorf(api.CodeInternal, "%s failed: %v", method, v)
		}
	}()
	return call(ctx, method, body)
}

// errorFrame encodes err as an error frame. It returns nil if err is nil.
func errorFrame(number uint32, err error) []byte {
	if err == nil {
		return nil
	}
	code := api.CodeOf(err)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		code = api.CodeUnavailable
	}
	return frame(frameError, number, fmt.Appendf(nil, "%s\n%s", code, oneLine(err.Error())))
}

func noCalls(_ context.Context, method string, _ []byte) ([]byte, error) {
	return nil, api.Errorf(api.CodeNotFound, "unknown RPC method %s", method)
}
