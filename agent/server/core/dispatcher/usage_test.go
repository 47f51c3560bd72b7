package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// measuring is a node that only answers Usage.
type measuring struct {
	rpc.Worker
	answer func(ctx context.Context, ids []api.ID) ([]model.AllocationUsage, error)
}

func (a measuring) Usage(ctx context.Context, ids []api.ID) ([]model.AllocationUsage, error) {
	return a.answer(ctx, ids)
}

func usageRow(n uint32, node string, phase api.Phase) model.AllocationRow {
	return model.AllocationRow{ID: api.MakeID(0, n), Job: "web", Task: "web", Slot: n, Node: node, Phase: phase,
		Held: api.Resources{CPU: 100, Memory: 64}}
}

func TestUsageDoesNotWaitForSlowNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newUsageRequest(model.NewIDText("test"))
		q.add(slices.Values([]model.AllocationRow{
			usageRow(1, "n1", api.PhaseRunning), usageRow(2, "n1", api.PhaseComplete),
			usageRow(3, "n2", api.PhaseRunning), usageRow(4, "n3", api.PhaseRunning),
			usageRow(5, "n4", api.PhaseRunning), usageRow(1, "n1", api.PhaseRunning),
			usageRow(6, "n1", api.PhaseRunning),
		}))
		start := time.Now()
		report := q.send(t.Context(), func(id string) (string, rpc.Worker, error) {
			name := "node-" + id
			switch id {
			case "n1":
				return name, measuring{answer: func(_ context.Context, ids []api.ID) ([]model.AllocationUsage, error) {
					if want := []api.ID{api.MakeID(0, 1), api.MakeID(0, 6)}; !slices.Equal(ids, want) {
						t.Errorf("n1 was asked for %v, want %v", ids, want)
					}
					return []model.AllocationUsage{{ID: ids[0], Usage: api.Usage{CPU: 7, Memory: 8}}, {ID: 99}}, nil
				}}, nil
			case "n2":
				return name, measuring{answer: func(ctx context.Context, _ []api.ID) ([]model.AllocationUsage, error) {
					<-ctx.Done()
					return nil, ctx.Err()
				}}, nil
			case "n3":
				return name, measuring{answer: func(context.Context, []api.ID) ([]model.AllocationUsage, error) {
					return nil, errors.New("no stats")
				}}, nil
			}
			return name, nil, errors.New("not connected")
		})
		if took := time.Since(start); took != UsageTimeout {
			t.Errorf("took %v, want %v", took, UsageTimeout)
		}
		if len(report.Instances) != 1 || report.Instances[0].Name != "web[1]" || report.Instances[0].CPU != 7 ||
			report.Instances[0].Reserved.Memory != 64 {
			t.Errorf("got instances %+v", report.Instances)
		}
		var silent []string
		for _, s := range report.Silent {
			silent = append(silent, fmt.Sprintf("%s: %s", s.Name, s.Reason))
		}
		if got, want := strings.Join(silent, "; "),
			"node-n2: no response within 2.5s; node-n3: no stats; node-n4: not connected"; got != want {
			t.Errorf("got silent nodes %s, want %s", got, want)
		}
	})
}

func TestUsageLimit(t *testing.T) {
	q := newUsageRequest(model.NewIDText("test"))
	q.add(func(yield func(model.AllocationRow) bool) {
		for n := range uint32(api.MaxUsage + 5) {
			if !yield(usageRow(n+1, fmt.Sprint(n%100), api.PhaseRunning)) {
				return
			}
		}
	})
	report := q.send(t.Context(), func(string) (string, rpc.Worker, error) {
		return "", measuring{answer: func(_ context.Context, ids []api.ID) (all []model.AllocationUsage, _ error) {
			for _, id := range ids {
				all = append(all, model.AllocationUsage{ID: id})
			}
			return all, nil
		}}, nil
	})
	if len(report.Instances) != api.MaxUsage || report.Omitted != 5 {
		t.Errorf("measured %d instances and omitted %d", len(report.Instances), report.Omitted)
	}
}
