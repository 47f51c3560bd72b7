package client

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/client/core/runner"
	"cube/client/operations/logs/logship"
	"cube/internal/model"
)

// logServer accepts requests for Loki's push API. Create it outside the test's bubble.
type logServer struct {
	target *logship.Target
	down   atomic.Bool

	mu   sync.Mutex
	logs map[string]string // output by namespace, job, slot and container
}

func newLogServer(t *testing.T) *logServer {
	s := &logServer{logs: map[string]string{}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	var err error
	s.target, err = logship.NewTarget("loki+"+server.URL, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *logServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Connection", "close") // An idle connection would stop the bubble's clock.
	var push struct {
		Streams []struct {
			Stream map[string]string
			Values [][3]any
		}
	}
	body, err := gzip.NewReader(r.Body)
	if err != nil || json.NewDecoder(body).Decode(&push) != nil || s.down.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, stream := range push.Streams {
		for _, v := range stream.Values {
			fields := v[2].(map[string]any)
			container, _ := fields["container"].(string)
			name := fmt.Sprintf("%s:%s[%s]", stream.Stream["namespace"], stream.Stream["job"], fields["slot"])
			s.logs[name+container] += v[1].(string) + ","
		}
	}
}

// want checks what has arrived since the previous call.
func (s *logServer) want(t *testing.T, want map[string]string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !maps.Equal(s.logs, want) {
		t.Errorf("got logs %.200q, want %.200q", s.logs, want)
	}
	clear(s.logs)
}

// oneLine is the output of a script with "lines": 1.
const oneLine = "out 1,err 1,"

func TestShipLogsOfRestartsAndHooks(t *testing.T) {
	server := newLogServer(t)
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Logs = server.target }
		w.up()
		once := map[string]any{"lines": 1, "run_for": "1ms"}
		w.s.place(w.c.NodeID(), job(map[string]any{"lines": 1, "run_for": "10s", "exit_code": 1}, twice(),
			prestart("migrate", once), sidecar("proxy", map[string]any{"lines": 1}), poststop("tidy", once)), 0)
		w.after(15 * time.Second)
		w.down()
		w.up()
		w.after(time.Minute)
		thrice := strings.Repeat(oneLine, 3)
		server.want(t, map[string]string{"default:web[0]": thrice, "default:web[0]migrate": thrice,
			"default:web[0]proxy": thrice, "default:web[0]tidy": oneLine})
		w.down()
		w.up()
		w.after(time.Minute)
		server.want(t, nil)
	})
}

func TestShipLogsOfManyShortLaunches(t *testing.T) {
	server := newLogServer(t)
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Logs = server.target }
		w.up()
		want := map[string]string{}
		for i := range uint32(3 * runner.KeepTotal) {
			want[fmt.Sprintf("shop:report[%d]", i)] = oneLine
			w.s.place(w.c.NodeID(), job(map[string]any{"lines": 1, "run_for": "1ms"}, batchJob,
				named(fmt.Sprint("shop:report-", i)), func(j *api.Job) { j.Parent = "shop:report" }), i)
		}
		w.after(time.Minute)
		server.want(t, want)
	})
}

func TestUnreachableLogServerDelaysOnlyRemoval(t *testing.T) {
	server := newLogServer(t)
	server.down.Store(true)
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Logs = server.target }
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"lines": 3000, "run_for": "1s"}, batchJob), 0)
		w.after(3 * time.Second)
		w.wantPhase(id, 0, api.PhaseComplete)
		w.wantCount(1)
		w.after(30 * time.Second)
		w.wantCount(0)
		facts, err := w.c.Facts(t.Context(), &model.FactsRequest{})
		if err != nil || !strings.HasPrefix(facts.LogShipping.Error, "503") {
			t.Errorf("facts = %+v, %v", facts.LogShipping, err)
		}
	})
}

func TestSetLogShipping(t *testing.T) {
	first, second := newLogServer(t), newLogServer(t)
	inWorld(t, func(t *testing.T, w *world) {
		run := func(name string) {
			w.s.place(w.c.NodeID(), job(map[string]any{"lines": 1}, named(name)), 0)
			w.after(10 * time.Second)
		}
		w.up()
		run("before")
		w.c.SetLogShipping(first.target)
		w.after(10 * time.Second)
		first.want(t, map[string]string{"default:before[0]": oneLine})

		w.c.SetLogShipping(second.target)
		run("changed")
		w.c.SetLogShipping(nil)
		run("disabled")
		second.want(t, map[string]string{"default:changed[0]": oneLine})

		w.c.SetLogShipping(first.target)
		w.after(10 * time.Second)
		first.want(t, map[string]string{"default:disabled[0]": oneLine})
	})
}
