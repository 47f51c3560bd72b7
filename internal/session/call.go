package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"cube/api"
)

// maxIncomingCalls is how many calls can be answered at the same time. A node only makes a few. A server forwards
// hundreds when all of its nodes register.
const maxIncomingCalls = 8192

// CallFunc answers a call. Each method has its own format for the request and the response. The caller gets errors as
// *api.Error.
type CallFunc = func(ctx context.Context, method string, body []byte) ([]byte, error)

type reply struct {
	body []byte
	err  error
}

// Call makes a call, which the other side answers with Handler.Call. If ctx ends, the call is canceled on the other
// side too. If the session ends, Call returns CodeUnavailable, and the other side may or may not have processed the
// call. The name of the method can be up to 255 bytes long. Serve must be running on both sides.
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
			_ = s.write(frame(frameCancel, number)) // an error ends the session, and so this call
		}
		return nil, ctx.Err()
	case <-s.done:
	}
	select {
	case r := <-replyCh: // the response arrived at the last moment
		return r.body, r.err
	default:
		return nil, s.Err()
	}
}

// handleResponse passes a response to the caller, unless the call was canceled.
func (s *Session) handleResponse(kind byte, number uint32, body []byte) {
	replyCh := s.outgoing.remove(number)
	switch {
	case replyCh == nil:
	case kind == frameResponse:
		replyCh <- reply{body: body}
	default:
		code, message, _ := bytes.Cut(body, []byte("\n"))
		replyCh <- reply{err: api.Errorf(api.Code(code), "%s", message)}
	}
}

// handleCall answers a call in a goroutine. Serve waits for it.
func (s *Session) handleCall(base context.Context, call CallFunc, number uint32, body []byte) error {
	if len(body) == 0 || len(body) < 1+int(body[0]) {
		return fmt.Errorf("%w: incomplete call", errProtocol)
	}
	method, body := string(body[1:1+int(body[0])]), body[1+int(body[0]):]
	ctx, cancel := context.WithCancel(base)
	switch err := s.incoming.start(number, cancel); {
	case errors.Is(err, errProtocol):
		cancel()
		return err
	case err != nil:
		cancel()
		s.calls.Go(func() { _ = s.write(errorFrame(number, err)) }) // an error ends the session
		return nil
	}
	s.calls.Go(func() {
		defer cancel()
		out, err := safeCall(ctx, call, method, body)
		if s.incoming.stop(number); ctx.Err() != nil {
			return // the call was canceled
		}
		if err == nil && len(out) > maxFrame {
			err = tooLarge(method, len(out))
		}
		f := errorFrame(number, err)
		if err == nil {
			f = frame(frameResponse, number, out)
		}
		_ = s.write(f) // an error ends the session
	})
	return nil
}

// safeCall turns a panic into an error, so that a call cannot crash this agent.
func safeCall(ctx context.Context, call CallFunc, method string, body []byte) (out []byte, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = api.Errorf(api.CodeInternal, "%s failed: %v", method, v)
		}
	}()
	return call(ctx, method, body)
}

// errorFrame returns the frame for an error, or nil if there is none.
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
	return nil, api.Errorf(api.CodeNotFound, "unknown call %s", method)
}
