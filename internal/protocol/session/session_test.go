package session

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
)

func TestNoResponseEndsSession(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		w := newWire(t)
		hang := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		dialled, taken := w.sessions(t, hang, hang)
		time.Sleep(time.Minute)
		asked := make(chan error, 1)
		go func() {
			_, err := get(t.Context(), dialled, "/")
			asked <- err
		}()
		synctest.Wait()
		w.net.Partition([]string{nodeIP})
		cut := time.Now()
		for name, s := range map[string]*Session{"node": dialled, "server": taken} {
			<-s.Done()
			if took := time.Since(cut); took < pingTimeout-minPingInterval ||
				took > pingTimeout+gracePeriod+minPingInterval {
				t.Errorf("the %s noticed after %s", name, took)
			}
			if err := s.Err(); api.CodeOf(err) != api.CodeUnavailable ||
				!strings.Contains(err.Error(), "no response") {
				t.Errorf("the %s says %v", name, err)
			}
		}
		if err := <-asked; api.CodeOf(err) != api.CodeUnavailable {
			t.Errorf("open request: %v", err)
		}
		begin := time.Now()
		if _, err := get(t.Context(), dialled, "/"); api.CodeOf(err) != api.CodeUnavailable || time.Since(begin) != 0 {
			t.Errorf("later request: %v after %s", err, time.Since(begin))
		}
	})
}

func TestShortPause(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		w := newWire(t)
		dialled, taken := w.sessions(t, named("node"), named("server"))
		for range 20 {
			time.Sleep(3 * time.Second)
			w.net.Partition([]string{nodeIP})
			time.Sleep(1500 * time.Millisecond)
			w.net.Heal()
		}
		if err := errors.Join(dialled.Err(), taken.Err()); err != nil {
			t.Fatal(err)
		}
		if _, err := get(t.Context(), taken, "/"); err != nil {
			t.Error(err)
		}
	})
}

func TestEndOfSession(t *testing.T) {
	for name, c := range map[string]struct {
		end          func(w *wire, dialled, taken *Session)
		node, server string // error of each side
	}{
		"the node closes": {func(_ *wire, dialled, _ *Session) { dialled.Close() },
			"was closed", "closed the connection"},
		"the server closes": {func(_ *wire, _, taken *Session) { taken.Close() },
			"closed the connection", "was closed"},
		"the server's process dies": {func(w *wire, _, _ *Session) { w.net.Crash(serverIP, memnet.Reset) },
			"connection reset", "failed"},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				w := newWire(t)
				var handlers sync.WaitGroup
				hang := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					handlers.Add(1)
					defer handlers.Done()
					<-r.Context().Done()
				})
				dialled, taken := w.sessions(t, hang, hang)
				asked := make(chan error, 2)
				for _, s := range []*Session{dialled, taken} {
					go func() {
						_, err := get(t.Context(), s, "/")
						asked <- err
					}()
				}
				synctest.Wait()
				begin := time.Now()
				c.end(w, dialled, taken)
				for range 2 {
					if err := <-asked; api.CodeOf(err) != api.CodeUnavailable {
						t.Errorf("open request: %v", err)
					}
				}
				handlers.Wait()
				<-dialled.Done()
				<-taken.Done()
				if took := time.Since(begin); took != 0 {
					t.Errorf("it took %s", took)
				}
				if err := dialled.Err(); err == nil || !strings.Contains(err.Error(), c.node) {
					t.Errorf("the node says %v", err)
				}
				if err := taken.Err(); err == nil || !strings.Contains(err.Error(), c.server) {
					t.Errorf("the server says %v", err)
				}
			})
		})
	}
}

func TestServeEndsWithItsContext(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		w := newWire(t)
		incoming := w.accept(t.Context(), nil)
		dialled, err := Dial(t.Context(), w.dial(t), node)
		if err != nil {
			t.Fatal(err)
		}
		taken := (<-incoming).in.Session
		ctx, cancel := context.WithCancelCause(t.Context())
		why := errors.New("the agent stops")
		ended := make(chan error, 1)
		go func() { ended <- taken.Serve(ctx, Handler{HTTP: named("server")}) }()
		go dialled.Serve(t.Context(), Handler{})
		if _, err := get(t.Context(), dialled, "/"); err != nil {
			t.Fatal(err)
		}
		cancel(why)
		if err := <-ended; err != why {
			t.Errorf("Serve returned %v", err)
		}
		<-dialled.Done()
		dialled.Close()
	})
}

// TestOverTCP makes many concurrent requests over real sockets, so that the race detector can catch data races.
func TestOverTCP(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w := &wire{lis: lis}
	incoming := w.accept(t.Context(), nil)
	conn, err := net.Dial("tcp", lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	dialled, err := Dial(t.Context(), conn, node)
	if err != nil {
		t.Fatal(err)
	}
	taken := (<-incoming).in.Session
	lis.Close()
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body) // read everything first: the server stops reading when the response starts
		if err != nil {
			t.Error(err)
		}
		w.Write(b)
	})
	var serving sync.WaitGroup
	serving.Go(func() { dialled.Serve(t.Context(), Handler{HTTP: echo}) })
	serving.Go(func() { taken.Serve(t.Context(), Handler{HTTP: echo}) })

	var asked sync.WaitGroup
	for i := range 64 {
		s := []*Session{dialled, taken}[i%2]
		asked.Go(func() {
			for j := range 20 {
				want := strings.Repeat(fmt.Sprint(i, j), 1+i*j*5)
				req, _ := http.NewRequestWithContext(t.Context(), "POST", "http://peer/", strings.NewReader(want))
				resp, err := s.Transport().RoundTrip(req)
				if err != nil {
					t.Error(err)
					return
				}
				got, err := io.ReadAll(resp.Body)
				resp.Body.Close()
				if err != nil || string(got) != want {
					t.Errorf("sent %d bytes, got %d back, %v", len(want), len(got), err)
					return
				}
			}
		})
	}
	asked.Wait()
	dialled.Close()
	serving.Wait()
	taken.Close()
}
