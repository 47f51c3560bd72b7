package status

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/operations/doctor"
	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// factsNode is a node that only answers Facts. Requests to it pass through the real client and handler.
type factsNode struct {
	rpc.Worker
	answer func(context.Context) (*model.MachineFacts, error)
}

func (n factsNode) Facts(ctx context.Context, _ *model.FactsRequest) (*model.MachineFacts, error) {
	return n.answer(ctx)
}

func (n factsNode) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	rpc.NewWorkerHandler(n).ServeHTTP(w, r)
	return w.Result(), nil
}

func TestAskThousandsOfNodes(t *testing.T) {
	for _, c := range []struct{ frozen, answered, silent, late int }{
		{frozen: 0, answered: 5000},
		{frozen: 50, answered: 4950, silent: 50},
		{frozen: 5000, silent: 5 * maxConcurrentFacts, late: 5000 - 5*maxConcurrentFacts},
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes := make([]doctor.Machine, 5000)
			var asked, active atomic.Int32
			start := time.Now()
			askNodes(t.Context(), nodes, imageChecks{}, func(string) rpc.Worker {
				return factsNode{answer: func(ctx context.Context) (*model.MachineFacts, error) {
					if active.Add(1) > maxConcurrentFacts {
						t.Error("too many concurrent requests")
					}
					defer active.Add(-1)
					if int(asked.Add(1)) <= c.frozen {
						<-ctx.Done()
						return nil, ctx.Err()
					}
					time.Sleep(time.Second)
					return &model.MachineFacts{}, nil
				}}
			})
			got := c
			got.answered, got.silent, got.late = 0, 0, 0
			for _, m := range nodes {
				switch {
				case m.Facts != nil:
					got.answered++
				case m.OutOfTime:
					got.late++
				case m.Error == "no response within 10s":
					got.silent++
				}
			}
			if took := time.Since(start); got != c || took > doctorTimeout+factsTimeout {
				t.Errorf("got %+v after %s, want %+v", got, took, c)
			}
		})
	}
}

func TestAttackOversizedFacts(t *testing.T) {
	ask := func(f *model.MachineFacts, err error) (m doctor.Machine, size int) {
		nodes := []doctor.Machine{{ID: "n"}}
		askNodes(t.Context(), nodes, imageChecks{byNode: map[string][]model.JobImage{"n": {{Image: "mine",
			Job: "web"}}}},
			func(string) rpc.Worker {
				answer := func(context.Context) (*model.MachineFacts, error) { return f, err }
				return rpc.NewWorker(factsNode{answer: answer})
			})
		kept, _ := json.Marshal(nodes[0])
		return nodes[0], len(kept)
	}
	long := strings.Repeat("x", 10_000)
	m, size := ask(&model.MachineFacts{
		HostFacts: model.HostFacts{WriteError: long, MemoryMount: long}, Unreachable: []string{"s1"},
		Engine: &model.EngineFacts{PullFailures: []model.PullFailure{{JobImage: model.JobImage{Image: "theirs",
			Job: "db"}},
			{JobImage: model.JobImage{Image: "mine", Job: "web"}, Error: long}}},
	}, nil)
	if f := m.Facts; f == nil || size > 5000 || f.Unreachable != nil || len(f.Engine.PullFailures) != 1 ||
		f.Engine.PullFailures[0].Image != "mine" {
		t.Errorf("kept %d bytes: %.500s", size, fmt.Sprintf("%+v", m))
	}
	huge := &model.MachineFacts{HostFacts: model.HostFacts{BootID: strings.Repeat(long, 10)}}
	for _, err := range []error{nil, api.Errorf(api.CodeInternal, "%s", long)} {
		if m, size := ask(huge, err); m.Facts != nil || m.Error == "" || size > 1000 {
			t.Errorf("kept %d bytes, with the error %.500q", size, m.Error)
		}
	}
}
