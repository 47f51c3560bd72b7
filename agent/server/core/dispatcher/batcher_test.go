package dispatcher

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/core/loop/looptest"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// TestBatcher checks that requests that arrive while a batch is being processed share the next batch.
func TestBatcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		g := newCommitter()
		var entries []int
		ended := make(chan error, 1)
		go func() {
			ended <- g.run(ctx, func(_ context.Context, lists [][]fsm.NodeReport) ([]commitResult, error) {
				time.Sleep(10 * time.Millisecond)
				entries = append(entries, len(lists))
				if len(entries) == 3 {
					return nil, api.Errorf(api.CodeBusy, "too much")
				}
				return slices.Repeat([]commitResult{{index: uint64(len(entries))}}, len(lists)), nil
			})
		}()
		var wait sync.WaitGroup
		for i := 1; i <= 50; i++ {
			wait.Go(func() {
				got, err := g.submit(context.Background(),
					[]fsm.NodeReport{{Node: fmt.Sprint(i), Statuses: []model.AllocationStatus{{ID: api.ID(i)}}}})
				if err != nil || got.index == 0 {
					t.Errorf("report %d: got %+v and error %v", i, got, err)
				}
			})
			if i == 1 {
				synctest.Wait()
			}
		}
		wait.Wait()
		if len(entries) != 2 || entries[0] != 1 || entries[1] != 49 {
			t.Errorf("got entries with %v reports, want 1 and 49", entries)
		}
		_, err := g.submit(context.Background(), nil)
		if api.CodeOf(err) != api.CodeBusy {
			t.Errorf("got %v, want %s", err, api.CodeBusy)
		}
		if _, err := g.submit(context.Background(), nil); err != nil {
			t.Errorf("after a failed batch: %v", err)
		}
		large := []fsm.NodeReport{{Statuses: make([]model.AllocationStatus, batchStatuses)}}
		full := newCommitter()
		full.waiting = []*request[[]fsm.NodeReport, commitResult]{{in: large}, {in: large}}
		if batch, isFull := full.take(); len(batch) != 1 || !isFull {
			t.Errorf("got a batch of %d large reports (full: %t), want a full batch of 1", len(batch), isFull)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		_, err = g.submit(context.Background(), large)
		if api.CodeOf(err) != api.CodeUnknown {
			t.Errorf("got %v, want %s", err, api.CodeUnknown)
		}
	})
}

// TestCommitInterval checks that a report only waits if the previous entry was recent and had room to spare.
func TestCommitInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCommitter()
		go b.run(t.Context(), func(_ context.Context, lists [][]fsm.NodeReport) ([]commitResult, error) {
			return make([]commitResult, len(lists)), nil
		})
		timeToCommit := func(reports, statuses int) time.Duration {
			start := time.Now()
			var wait sync.WaitGroup
			for range reports {
				wait.Go(func() {
					report := []fsm.NodeReport{{Statuses: make([]model.AllocationStatus, statuses)}}
					if _, err := b.submit(t.Context(), report); err != nil {
						t.Error(err)
					}
				})
			}
			wait.Wait()
			return time.Since(start)
		}
		if took := timeToCommit(1, 1); took != 0 {
			t.Errorf("the first report took %s, want no delay", took)
		}
		if took := timeToCommit(5, batchStatuses); took != commitInterval {
			t.Errorf("five full batches right after it took %s, want %s", took, commitInterval)
		}
		time.Sleep(commitInterval)
		if took := timeToCommit(1, 1); took != 0 {
			t.Errorf("a report after a quiet period took %s, want no delay", took)
		}
	})
}

func TestFailuresOvertakeOtherReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		snapshot := looptest.New(t).Machine.Snapshot()
		row := slices.Collect(snapshot.JobRows("web"))[0]
		b := newForwarder()
		defer b.end()
		b.isUrgent = func(r *rpc.Report) bool { return leavesRotation(snapshot, r.Node, r.Statuses) }
		send := func(node string, seq uint64, phase api.Phase, health api.HealthStatus) *rpc.Report {
			status := []model.AllocationStatus{{ID: row.ID, Seq: seq, Phase: phase, Health: health}}
			r := &rpc.Report{Node: node, Statuses: slices.Repeat(status, batchStatuses)}
			go b.submit(t.Context(), r)
			synctest.Wait()
			return r
		}
		healthy := send("n1", row.Seq+1, api.PhaseRunning, api.HealthHealthy)
		foreign := send("n2", row.Seq+1, api.PhaseFailed, api.HealthUnknown)
		stale := send("n1", row.Seq, api.PhaseFailed, api.HealthUnknown)
		unhealthy := send("n1", row.Seq+2, api.PhaseRunning, api.HealthUnhealthy)
		failed := send("n1", row.Seq+3, api.PhaseFailed, api.HealthUnknown)
		for i, want := range []*rpc.Report{unhealthy, failed, healthy, foreign, stale} {
			if batch, _ := b.take(); batch[0].in != want {
				t.Errorf("batch %d has %+v from %s", i, batch[0].in.Statuses[0], batch[0].in.Node)
			}
		}
	})
}
