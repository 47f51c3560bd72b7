package httpserver

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/httpapi"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

// servers is a fake replica.LeaderSource. Tests can change the leader and set each server's request handler.
type servers struct {
	mu       sync.Mutex
	leader   string // "" for none, "self" for this one
	changed  chan struct{}
	handlers map[string]http.RoundTripper
}

func newServers(leader string) *servers {
	return &servers{leader: leader, changed: make(chan struct{}), handlers: map[string]http.RoundTripper{}}
}

func (s *servers) lead(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leader = id
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *servers) LeaderInfo() (api.Leader, bool, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return api.Leader{ID: s.leader}, s.leader == "self", s.leader != ""
}

func (s *servers) LeaderChanged() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

func (s *servers) Transport(id string) http.RoundTripper { return s.handlers[id] }

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func answering(h http.HandlerFunc) roundTrip {
	return func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		h(w, r)
		return w.Result(), nil
	}
}

func forwarding(s *servers) *forwarder {
	return &forwarder{leadership: s, transport: s.Transport, local: httpapi.Local,
		next: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			b, _ := io.ReadAll(r.Body)
			w.Write([]byte("here " + string(b)))
		})}
}

func ask(h http.Handler, method, path, body string) (int, string) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
	return w.Code, w.Body.String()
}

func TestForwardBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServers("b")
		s.handlers["b"] = answering(func(w http.ResponseWriter, r *http.Request) {
			b, _ := io.ReadAll(r.Body)
			w.Header().Set(rest.HeaderIndex, "7")
			w.Write([]byte("there " + string(b) + " hops " + r.Header.Get(headerHops)))
		})
		h := forwarding(s)
		if code, body := ask(h, "POST", "/v1/jobs", "x"); code != 200 || body != "there x hops 1" {
			t.Errorf("a write on a follower: %d %s", code, body)
		}
		if code, body := ask(h, "GET", "/v1/jobs?stale", ""); code != 200 || body != "here " {
			t.Errorf("a stale read: %d %s", code, body)
		}
		for _, path := range []string{"/v1/health", "/v1/members"} {
			if code, body := ask(h, "GET", path, ""); code != 200 || body != "here " {
				t.Errorf("%s: %d %s", path, code, body)
			}
		}
		s.lead("self")
		if code, body := ask(h, "POST", "/v1/jobs", "x"); code != 200 || body != "here x" {
			t.Errorf("a write on the leader: %d %s", code, body)
		}
	})
}

func TestForwardWaitsForLeaderBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServers("")
		h := forwarding(s)
		start := time.Now()
		if code, body := ask(h, "GET", "/v1/jobs", ""); code != 503 || !strings.Contains(body, "no_leader") {
			t.Errorf("without a leader: %d %s", code, body)
		}
		if waited := time.Since(start); waited != replica.LeaderWait {
			t.Errorf("waited %s, want %s", waited, replica.LeaderWait)
		}
		start = time.Now()
		if code, body := ask(h, "GET", "/v1/operator/raft/peers", ""); code != 200 || body != "here " ||
			time.Since(start) != electionWait {
			t.Errorf("listing peers without a leader: %d %s after %s", code, body, time.Since(start))
		}
		go func() {
			time.Sleep(time.Second)
			s.lead("self")
		}()
		start = time.Now()
		if code, _ := ask(h, "GET", "/v1/jobs", ""); code != 200 || time.Since(start) != time.Second {
			t.Errorf("a leader after one second: %d after %s", code, time.Since(start))
		}
	})
}

// TestForwardToUnreachableLeaderBubble checks that the error is about the connection to the leader. It would be
// misleading to say that there is no leader.
func TestForwardToUnreachableLeaderBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServers("b")
		s.handlers["b"] = roundTrip(func(*http.Request) (*http.Response, error) {
			return nil, fmt.Errorf("%w: connection refused", replica.ErrNotSent)
		})
		h := forwarding(s)
		for _, method := range []string{"GET", "POST"} {
			code, body := ask(h, method, "/v1/jobs", "x")
			if code != 503 || !strings.Contains(body, `"unavailable"`) || !strings.Contains(body,
				"this server cannot reach the leader: ") || !strings.Contains(body, "connection refused") {
				t.Errorf("%s with an unreachable leader: %d %s", method, code, body)
			}
		}
		if code, body := ask(h, "GET", "/v1/operator/raft/peers", ""); code != 200 || body != "here " {
			t.Errorf("a request that any server can answer: %d %s", code, body)
		}
	})
}

// TestForwardRetriesBubble checks which requests are retried. A server that is not the leader has written nothing, so
// the request is sent again. A server that disconnects during a request may have written something.
func TestForwardRetriesBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServers("b")
		var bodies []string
		s.handlers["b"] = answering(func(w http.ResponseWriter, r *http.Request) {
			b, _ := io.ReadAll(r.Body)
			bodies = append(bodies, string(b))
			if len(bodies) < 3 {
				httpio.WriteError(w, api.Errorf(api.CodeNotLeader, "not me"))
				return
			}
			w.Write([]byte("done"))
		})
		h := forwarding(s)
		if code, body := ask(h, "POST", "/v1/jobs", "x"); code != 200 || body != "done" ||
			strings.Join(bodies, "") != "xxx" {
			t.Errorf("%d %s after %q", code, body, bodies)
		}
		calls := 0
		s.handlers["b"] = roundTrip(func(*http.Request) (*http.Response, error) {
			calls++
			return nil, errors.New("the connection broke")
		})
		if code, body := ask(h, "POST", "/v1/jobs", "x"); code != 503 || !strings.Contains(body, `"unknown"`) ||
			calls != 1 {
			t.Errorf("a write whose answer was lost: %d %s after %d calls", code, body, calls)
		}
		calls = 0
		if code, _ := ask(h, "GET", "/v1/jobs", ""); code != 503 || calls < 10 {
			t.Errorf("retried read: status %d after %d calls", code, calls)
		}
	})
}

// TestLongPollSurvivesElectionBubble checks that the timeout for electing a new leader starts when the old leader is
// lost. It must not matter how long the request has been blocked, or whether the old leader was this server or another
// one.
func TestLongPollSurvivesElectionBubble(t *testing.T) {
	for _, first := range []string{"self", "b"} {
		synctest.Test(t, func(t *testing.T) {
			s := newServers(first)
			poll := func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("X-Content-Type-Options", "nosniff")
				time.Sleep(time.Minute) // block for a while, then lose leadership
				s.lead("")
				time.AfterFunc(3*time.Second, func() { s.lead("c") })
				httpio.WriteError(w, api.Errorf(api.CodeNotLeader, "not any more"))
			}
			s.handlers["b"] = answering(poll)
			s.handlers["c"] = answering(func(w http.ResponseWriter, r *http.Request) {
				b, _ := io.ReadAll(r.Body)
				w.Write([]byte("c " + string(b)))
			})
			h := &forwarder{leadership: s, transport: s.Transport, local: httpapi.Local,
				next: http.HandlerFunc(poll)}
			start := time.Now()
			for method, body := range map[string]string{"GET": "", "POST": "x"} {
				s.lead(first)
				code, got := ask(h, method, "/v1/jobs", body)
				if took := time.Since(start); code != 200 || got != "c "+body || took != time.Minute+3*time.Second {
					t.Errorf("%s, first to %s: %d %s after %s", method, first, code, got, took)
				}
				start = time.Now()
			}
		})
	}
}

func TestForwardEndsAfterTwoHops(t *testing.T) {
	h := forwarding(newServers("b"))
	r := httptest.NewRequest("GET", "/v1/jobs", nil)
	r.Header.Set(headerHops, "2")
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	if w.Code != 503 || w.Header().Get(httpio.HeaderCode) != string(api.CodeNotLeader) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

// TestSnapshotBodiesAreStreamed sends a body that is larger than maxForwardBody.
func TestSnapshotBodiesAreStreamed(t *testing.T) {
	s := newServers("b")
	var got int64
	s.handlers["b"] = answering(func(w http.ResponseWriter, r *http.Request) { got, _ = io.Copy(io.Discard, r.Body) })
	w := httptest.NewRecorder()
	forwarding(s).ServeHTTP(w, httptest.NewRequest("PUT", "/v1/operator/snapshot",
		bytes.NewReader(make([]byte, maxForwardBody+5))))
	if got != maxForwardBody+5 || w.Code != 200 {
		t.Errorf("%d bytes arrived, status %d", got, w.Code)
	}
}

func TestNamesServedOnLoopback(t *testing.T) {
	for host, want := range map[string]bool{
		"127.0.0.1:5555": true, "localhost:5555": true, "[::1]:5555": true, "n1": true, "N1:5555": true,
		"evil.test": false, "evil.test:5555": false, "localhost.evil.test": false,
		"192.168.1.10:5555": true, "[fd00::10]:5555": true, "192.168.1.10.evil.test:5555": false,
		"[::1].evil.test": false, "[evil.test]:5555": false,
	} {
		if got := isLocalHost(host, "n1"); got != want {
			t.Errorf("localName(%q) = %v", host, got)
		}
	}
}
