package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/fsm"
	"cube/internal/test/memnet"
)

// soleLeader is a leader without Raft, with a webhook server at 10.0.0.2.
type soleLeader struct {
	Leader

	mu       sync.Mutex
	writes   uint64
	commits  int      // of cursors
	received []string // the path and text of each message
}

func startLeader(t *testing.T, w api.Webhook) *soleLeader {
	l, network := &soleLeader{}, memnet.New(1)
	l.Leader = Leader{Dial: network.Host("10.0.0.1").Dial,
		State: loop.State{Machine: fsm.New(), Now: time.Now, Apply: l.apply, Logger: hclog.NewNullLogger()}}
	webhooks := []api.Webhook{w}
	if err := l.apply(&fsm.SetSettings{Settings: api.Settings{Webhooks: webhooks}}); err != nil {
		t.Fatal(err)
	}
	listener, err := network.Host("10.0.0.2").Listen("10.0.0.2:80")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: l}
	go server.Serve(listener)
	n := New(l.Leader, &api.Settings{Webhooks: webhooks})
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- n.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		server.Close()
		network.Close()
	})
	return l
}

func (l *soleLeader) apply(b fsm.Body) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes++
	if _, ok := b.(*fsm.AdvanceNotifyCursor); ok {
		l.commits++
	}
	return l.Machine.Apply(l.writes, &fsm.Command{Body: b}).Err
}

func (l *soleLeader) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m message
	_ = json.NewDecoder(r.Body).Decode(&m) // An invalid message is recorded without text.
	l.mu.Lock()
	defer l.mu.Unlock()
	l.received = append(l.received, r.URL.Path+" "+m.Text)
	if r.URL.Path == "/busy" {
		w.Header().Set("Retry-After", "100")
		w.WriteHeader(http.StatusTooManyRequests)
	}
}

// submit starts a deployment, and lets a second of virtual time pass.
func (l *soleLeader) submit(t *testing.T, job string) {
	if err := l.apply(submission(job)); err != nil {
		t.Fatal(err)
	}
	synctest.Sleep(time.Second)
}

func submission(job string) fsm.Body {
	task := api.DefaultTask(job)
	task.Image = "hello"
	j := &api.Job{Name: job, Type: api.JobService, Tasks: []*api.Task{task}}
	j.Canonicalize()
	return &fsm.RegisterJobs{Jobs: []*api.Job{j}}
}

// Discord means milliseconds, so only a repeated Retry-After counts in full.
func TestRetryAfterDelaysTheNextAttempt(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		l := startLeader(t, api.Webhook{Name: "ops", URL: "http://10.0.0.2/busy",
			On: api.NotifyEvents()})
		l.submit(t, "first")
		for i, wait := range []time.Duration{5 * time.Second, 10 * time.Second, 100 * time.Second} {
			synctest.Sleep(wait)
			l.mu.Lock()
			attempts := len(l.received)
			l.mu.Unlock()
			if attempts != i+1 {
				t.Fatalf("got %d attempts after another %s, want %d", attempts, wait, i+1)
			}
		}
	})
}

func TestSkippedEventsAreRarelyCommitted(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		l := startLeader(t, api.Webhook{Name: "ops", URL: "http://10.0.0.2/ops",
			On: []api.NotifyEvent{api.NotifyDeploymentFailed}})
		const events = 2*commitLag + 5
		for i := range events {
			l.submit(t, fmt.Sprint("unwanted", i))
		}
		synctest.Sleep(2 * time.Hour)
		commits, queued := l.commits, len(l.Machine.Snapshot().NotificationsAfter(0))
		if commits != 2 || queued != 5 || len(l.received) != 0 {
			t.Errorf("got %d commits, %d queued events and the messages %q", commits, queued, l.received)
		}
	})
}
