package attach

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
)

// session is a running command that is connected to a client.
type session struct {
	*testing.T
	client, node net.Conn
	served       chan struct{}
}

// serve starts a command. The connection is unbuffered, because that makes deadlocks most likely.
func serve(t *testing.T, ctx context.Context, run func(context.Context, *Command) (int, error)) *session {
	s := &session{T: t, served: make(chan struct{})}
	s.client, s.node = net.Pipe()
	go func() {
		defer close(s.served)
		Serve(ctx, s.node, run)
	}()
	return s
}

func TestInputOutputAndCode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := make([]byte, 3<<20+17)
		for i := range sent {
			sent[i] = byte(rand.Uint32())
		}
		s := serve(t, t.Context(), func(_ context.Context, c *Command) (int, error) {
			n, err := io.Copy(c.Stdout, c.Stdin)
			if err != nil || n != int64(len(sent)) {
				t.Errorf("the command read %d of 3145745 bytes: %v", n, err)
			}
			_, err = io.WriteString(c.Stderr, "all read\n")
			return 7, err
		})
		var out, errs bytes.Buffer
		p := &Client{Stdin: bytes.NewReader(sent), Stdout: &out, Stderr: &errs}
		if code, err := p.Run(t.Context(), s.client); code != 7 || err != nil {
			t.Errorf("got exit code %d and error %v, want 7", code, err)
		}
		if !bytes.Equal(out.Bytes(), sent) || errs.String() != "all read\n" {
			t.Errorf("sent %d bytes, got %d back, and %q on stderr", len(sent), out.Len(), &errs)
		}
		<-s.served
	})
}

func TestUnreadInputDoesNotBlockSignals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, t.Context(), func(_ context.Context, c *Command) (int, error) {
			if size := <-c.Resize; size != (api.WindowSize{Rows: 50, Columns: 120}) {
				t.Errorf("got size %+v", size)
			}
			return 128 + int(<-c.Signals), nil
		})
		sizes, signals := make(chan api.WindowSize), make(chan syscall.Signal)
		endless := &counter{}
		type result struct {
			code int
			err  error
		}
		done := make(chan result)
		go func() {
			p := &Client{Stdin: endless, Stdout: io.Discard, Stderr: io.Discard, Resize: sizes, Signals: signals}
			code, err := p.Run(t.Context(), s.client)
			done <- result{code, err}
		}()
		synctest.Wait()
		if endless.n != window {
			t.Errorf("sent %d bytes to a command that reads nothing, want %d", endless.n, window)
		}
		sizes <- api.WindowSize{Rows: 50, Columns: 120}
		signals <- syscall.SIGTERM
		if r := <-done; r.code != 143 || r.err != nil {
			t.Errorf("got exit code %d and error %v, want 143", r.code, r.err)
		}
		<-s.served
	})
}

// counter is a reader that never ends.
type counter struct{ n int }

func (c *counter) Read(p []byte) (int, error) {
	c.n += len(p)
	return len(p), nil
}

func TestOutputWaitsForItsReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var written atomic.Int64
		s := serve(t, t.Context(), func(ctx context.Context, c *Command) (int, error) {
			for {
				n, err := c.Stdout.Write(make([]byte, 1000))
				written.Add(int64(n))
				if err != nil {
					return -1, ctx.Err()
				}
			}
		})
		stuck := make(chan struct{})
		p := &Client{
			Stdout: writer(func(b []byte) (int, error) { <-stuck; return 0, errors.New("stdout is closed") }),
			Stderr: io.Discard,
		}
		done := make(chan error)
		go func() {
			_, err := p.Run(t.Context(), s.client)
			done <- err
		}()
		time.Sleep(10 * time.Minute) // longer than the idle timeout, so keepalives are needed
		if n := written.Load(); n > 3000 {
			t.Errorf("the command wrote %d bytes, but nobody has read them", n)
		}
		close(stuck)
		if err := <-done; err == nil || !strings.Contains(err.Error(), "stdout is closed") {
			t.Errorf("got error %v", err)
		}
		<-s.served
	})
}

func TestSlowReaderGetsTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, t.Context(), func(_ context.Context, c *Command) (int, error) {
			_, err := c.Stdout.Write(make([]byte, 3*maxPayload))
			return 7, err
		})
		read := 0
		p := &Client{Stderr: io.Discard, Stdout: writer(func(b []byte) (int, error) {
			time.Sleep(10 * time.Minute)
			read += len(b)
			return len(b), nil
		})}
		if code, err := p.Run(t.Context(), s.client); code != 7 || err != nil || read != 3*maxPayload {
			t.Errorf("got %d bytes, code %d and error %v", read, code, err)
		}
		<-s.served
	})
}

type writer func([]byte) (int, error)

func (w writer) Write(p []byte) (int, error) { return w(p) }

func TestCommandEndsWithClient(t *testing.T) {
	for name, leave := range map[string]func(cancel context.CancelFunc, conn net.Conn){
		"canceled":          func(cancel context.CancelFunc, _ net.Conn) { cancel() },
		"connection closed": func(_ context.CancelFunc, conn net.Conn) { conn.Close() },
		"invalid frame":     func(_ context.CancelFunc, conn net.Conn) { _, _ = conn.Write(frame('?', nil)) },
		"silent":            func(context.CancelFunc, net.Conn) {},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var lasted time.Duration
				s := serve(t, t.Context(), func(ctx context.Context, c *Command) (int, error) {
					_, err := c.Stdin.Read(make([]byte, 1))
					<-ctx.Done()
					lasted = time.Since(began)
					if err == nil {
						t.Error("the command got input")
					}
					return -1, ctx.Err()
				})
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if name == "canceled" {
					done := make(chan error)
					go func() {
						_, err := (&Client{Stdout: io.Discard, Stderr: io.Discard}).Run(ctx, s.client)
						done <- err
					}()
					time.Sleep(5 * time.Minute)
					began = time.Now()
					leave(cancel, s.client)
					if err := <-done; !errors.Is(err, context.Canceled) {
						t.Errorf("got error %v, want %v", err, context.Canceled)
					}
				} else {
					go func() { _, _ = io.Copy(io.Discard, s.client) }()
					leave(cancel, s.client)
				}
				<-s.served
				s.client.Close()
				if lasted > idleTimeout+2*keepaliveInterval {
					t.Errorf("the command ran for another %v", lasted)
				}
			})
		})
	}
}

func TestClientNoticesLostNode(t *testing.T) {
	for name, node := range map[string]func(conn net.Conn){
		"closed": func(conn net.Conn) { conn.Close() },
		"silent": func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) },
		"closed within a frame": func(conn net.Conn) {
			_, _ = conn.Write([]byte{byte(kindStdout), 0, 0})
			conn.Close()
		},
		"frame too large": func(conn net.Conn) {
			_, _ = conn.Write([]byte{byte(kindStdout), 1, 0, 0, 0})
			conn.Close()
		},
		"unknown frame":      func(conn net.Conn) { _, _ = conn.Write(frame('?', nil)); conn.Close() },
		"invalid exit frame": func(conn net.Conn) { _, _ = conn.Write(frame(kindExit, []byte("{"))); conn.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, end := net.Pipe()
				go node(end)
				code, err := (&Client{Stdout: io.Discard, Stderr: io.Discard}).Run(t.Context(), client)
				if code != -1 || (!errors.Is(err, ErrConnectionLost) && !errors.Is(err, errProtocol)) {
					t.Errorf("got exit code %d and error %v", code, err)
				}
			})
		})
	}
}

func TestErrors(t *testing.T) {
	for _, c := range []struct {
		code int
		err  error
		want api.Code
	}{
		{127, api.Errorf(api.CodeInvalid, "command sh not found"), api.CodeInvalid},
		{-1, errors.New("the engine crashed"), api.CodeInternal},
		{-1, context.Canceled, api.CodeUnavailable},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := serve(t, t.Context(), func(context.Context, *Command) (int, error) { return c.code, c.err })
			code, err := (&Client{Stdout: io.Discard, Stderr: io.Discard}).Run(t.Context(), s.client)
			if code != c.code || api.CodeOf(err) != c.want {
				t.Errorf("%v: got exit code %d and error %v (%s)", c.err, code, err, api.CodeOf(err))
			}
			<-s.served
		})
	}
}

func TestInputBeyondWindowIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, t.Context(), func(ctx context.Context, _ *Command) (int, error) {
			<-ctx.Done()
			if why := context.Cause(ctx); !errors.Is(why, errProtocol) {
				t.Errorf("the command was canceled because of %v", why)
			}
			return -1, ctx.Err()
		})
		go func() { _, _ = io.Copy(io.Discard, s.client) }()
		for range window/maxPayload + 1 {
			if _, err := s.client.Write(frame(kindStdin, make([]byte, maxPayload))); err != nil {
				break
			}
		}
		<-s.served
		s.client.Close()
	})
}
