package server

import (
	"context"
	"testing"

	"cube/api"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

// uploadsWorker is a node on which every instance has written to its image's VOLUME.
type uploadsWorker struct{ worker }

func (uploadsWorker) ImageData(_ context.Context, ids []api.ID) (all []api.ImageData, err error) {
	for _, id := range ids {
		all = append(all, api.ImageData{Allocation: id, Path: "/uploads"})
	}
	return all, nil
}

func withUploads(t *testing.T, test func(*testing.T, tenants)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := leaderOf(c.start(1, "s1", t.TempDir(), func(cfg *Config) { cfg.Dev = true }))
		n := c.node(1)
		n.worker = uploadsWorker{}
		n.connect(m)
		n.register(m)
		w := tenants{m, n}
		w.startHealthy(job("blog", 2))
		r := &rpc.Report{Node: n.row.ID, Incarnation: n.row.Incarnation}
		for row := range w.Snapshot().JobRows("blog") {
			r.Statuses = append(r.Statuses, api.AllocationStatus{ID: row.ID, Seq: row.Seq + 1, Phase: row.Phase,
				Health: row.Health, ImageVolumes: api.ImageVolumesUnused}) // The files are newer than this report.
		}
		if _, err := w.Report(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		test(t, w)
	})
}

func TestDiscardingImageDataNeedsConsent(t *testing.T) {
	ctx := asOwner()
	for name, change := range map[string]func(tenants, api.WriteMeta) (any, error){
		"stop": func(w tenants, m api.WriteMeta) (any, error) {
			return w.StopJob(ctx, "blog", api.StopRequest{}, m)
		},
		"stop one": func(w tenants, m api.WriteMeta) (any, error) {
			return w.StopAllocation(ctx, w.instanceOf("blog").ID, api.StopRequest{}, m)
		},
		"scale down": func(w tenants, m api.WriteMeta) (any, error) {
			return w.ScaleJob(ctx, "blog", api.ScaleRequest{Count: 1}, m)
		},
		"lower count": func(w tenants, m api.WriteMeta) (any, error) {
			return w.RegisterJobs(ctx, api.Submission{Job: job("blog", 1)}, m)
		},
		"drain": func(w tenants, m api.WriteMeta) (any, error) {
			return w.DrainNode(ctx, w.worker.row.ID, api.DrainRequest{Force: true}, m)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withUploads(t, func(t *testing.T, w tenants) {
				_, err := change(w, api.WriteMeta{})
				wantCode(t, err, api.CodeDataLoss)
				if _, err := change(w, api.WriteMeta{Consent: api.Consent{Loss: []string{"blog"}}}); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

func TestRestartKeepsImageData(t *testing.T) {
	for _, discard := range []bool{false, true} {
		withUploads(t, func(t *testing.T, w tenants) {
			var m api.WriteMeta
			if discard {
				m.Consent.Loss = []string{"blog"}
			}
			_, err := w.RestartJob(asOwner(), "blog", api.RestartRequest{}, m)
			j := w.Snapshot().Job("blog")
			if err != nil || j.RenewsWithData(j.Tasks[0].Name, 0, 1) == discard {
				t.Errorf("with consent %t, got %+v, %v", discard, j.Restarted, err)
			}
		})
	}
}
