package session

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/internal/test/memnet"
)

func TestHTTP(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		dialled, taken := newWire(t).sessions(t, named("node"), named("server"))
		if got, err := get(t.Context(), dialled, "/"); err != nil || got != "server to client n1" {
			t.Errorf("the node got %q, %v", got, err)
		}
		if got, err := get(t.Context(), taken, "/"); err != nil || got != "node to server s1" {
			t.Errorf("the server got %q, %v", got, err)
		}
		want := node
		want.Protocol = RPC
		if taken.Peer() != want {
			t.Errorf("the peer is %+v, want %+v", taken.Peer(), want)
		}
		if err := dialled.Err(); err != nil {
			t.Errorf("an open session has the error %v", err)
		}
	})
}

// count returns the number of streams of a session.
func count(t *testing.T, s *Session) int {
	t.Helper()
	mux, err := s.streams.open()
	if err != nil {
		t.Fatal(err)
	}
	return mux.NumStreams()
}

func TestStreamsAreReused(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		release := make(chan struct{})
		h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/wait" {
				<-release
			}
		})
		dialled, taken := newWire(t).sessions(t, h, h)
		for range 50 {
			if _, err := get(t.Context(), dialled, "/"); err != nil {
				t.Fatal(err)
			}
		}
		if n := count(t, taken); n != 1 {
			t.Errorf("%d streams after 50 requests in a row", n)
		}
		var asked sync.WaitGroup
		for range 40 {
			asked.Go(func() {
				if _, err := get(t.Context(), dialled, "/wait"); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		if n := count(t, taken); n != 40 {
			t.Errorf("%d streams for 40 requests at once", n)
		}
		close(release)
		asked.Wait()
		synctest.Wait()
		if n := count(t, taken); n > idleStreams {
			t.Errorf("%d idle streams", n)
		}
		time.Sleep(idleTimeout + time.Second)
		if n := count(t, taken) + count(t, dialled); n != 0 {
			t.Errorf("%d streams after the idle timeout", n)
		}
		if err := dialled.Err(); err != nil {
			t.Error(err)
		}
	})
}

func TestLongPoll(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		dialled, _ := newWire(t).sessions(t, nil, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(20 * time.Minute)
			io.WriteString(w, "at last")
		}))
		if got, err := get(t.Context(), dialled, "/"); err != nil || got != "at last" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestCancelHTTPRequest(t *testing.T) {
	for name, handle := range map[string]func(w http.ResponseWriter, r *http.Request){
		"that waits": func(w http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"that is stuck writing": func(w http.ResponseWriter, r *http.Request) {
			for {
				if _, err := w.Write(make([]byte, 64<<10)); err != nil {
					return
				}
			}
		},
		"that streams": func(w http.ResponseWriter, r *http.Request) {
			for r.Context().Err() == nil {
				io.WriteString(w, "line\n")
				w.(http.Flusher).Flush()
				time.Sleep(time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				ended := make(chan time.Time, 1)
				_, taken := newWire(t).sessions(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					handle(w, r)
					ended <- time.Now()
				}), nil)
				ctx, cancel := context.WithCancel(t.Context())
				req, _ := http.NewRequestWithContext(ctx, "GET", "http://peer/", nil)
				var gave time.Time
				time.AfterFunc(10*time.Second, func() { gave = time.Now(); cancel() })
				resp, err := taken.Transport().RoundTrip(req)
				if err == nil {
					time.Sleep(10 * time.Second)
					_, err = io.Copy(io.Discard, resp.Body)
					resp.Body.Close()
				}
				if !errors.Is(err, context.Canceled) {
					t.Errorf("the client got %v", err)
				}
				if late := (<-ended).Sub(gave); late > 2*time.Second {
					t.Errorf("the handler ran for another %s", late)
				}
			})
		})
	}
}
