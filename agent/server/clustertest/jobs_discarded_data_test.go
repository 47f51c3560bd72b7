package clustertest

import (
	"context"
	"testing"

	"cube/api"
	"cube/internal/cubetest"
	"cube/internal/lib/model"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

// uploadsWorker is a node on which every instance has written to its image's VOLUME.
type uploadsWorker struct{ cubetest.FakeWorker }

func (uploadsWorker) ImageData(_ context.Context, ids []api.ID) (all []model.ImageData, err error) {
	for _, id := range ids {
		all = append(all, model.ImageData{Allocation: id, Path: "/uploads"})
	}
	return all, nil
}

func withUploads(t *testing.T, test func(*testing.T, cubetest.Tenants)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1", cubetest.Dev))
		n := c.FakeNode(1)
		n.Worker = uploadsWorker{}
		n.Connect(m)
		n.Register(m)
		w := cubetest.Tenants{Server: m, Node: n}
		startHealthy(w, cubetest.Job("blog", 2))
		r := &rpc.Report{Node: n.Row.ID, Incarnation: n.Row.Incarnation}
		for row := range w.Snapshot().JobRows("blog") {
			r.Statuses = append(r.Statuses, model.AllocationStatus{ID: row.ID, Seq: row.Seq + 1, Phase: row.Phase,
				Health: row.Health, ImageVolumes: model.ImageVolumesUnused}) // The files are newer than this report.
		}
		if _, err := w.Dispatcher.Report(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		test(t, w)
	})
}

func TestDiscardingImageDataNeedsConsent(t *testing.T) {
	ctx := cubetest.AsOwner()
	for name, change := range map[string]func(cubetest.Tenants, api.WriteMeta) (any, error){
		"stop": func(w cubetest.Tenants, m api.WriteMeta) (any, error) {
			return w.Jobs.StopJob(ctx, "blog", api.StopRequest{}, m)
		},
		"stop one": func(w cubetest.Tenants, m api.WriteMeta) (any, error) {
			return w.Jobs.StopAllocation(ctx, w.InstanceOf("blog").ID, api.StopRequest{}, m)
		},
		"scale down": func(w cubetest.Tenants, m api.WriteMeta) (any, error) {
			return w.Jobs.ScaleJob(ctx, "blog", api.ScaleRequest{Count: 1}, m)
		},
		"lower count": func(w cubetest.Tenants, m api.WriteMeta) (any, error) {
			return w.Jobs.RegisterJobs(ctx, api.Submission{Job: cubetest.Job("blog", 1)}, m)
		},
		"drain": func(w cubetest.Tenants, m api.WriteMeta) (any, error) {
			return w.Nodes.DrainNode(ctx, w.Node.Row.ID, api.DrainRequest{Force: true}, m)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withUploads(t, func(t *testing.T, w cubetest.Tenants) {
				_, err := change(w, api.WriteMeta{})
				cubetest.WantCode(t, err, api.CodeDataLoss)
				if _, err := change(w, api.WriteMeta{Consent: api.Consent{Loss: []string{"blog"}}}); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

func TestRestartKeepsImageData(t *testing.T) {
	for _, discard := range []bool{false, true} {
		withUploads(t, func(t *testing.T, w cubetest.Tenants) {
			var m api.WriteMeta
			if discard {
				m.Consent.Loss = []string{"blog"}
			}
			_, err := w.Jobs.RestartJob(cubetest.AsOwner(), "blog", api.RestartRequest{}, m)
			j := w.Snapshot().Job("blog")
			if err != nil || j.RenewsWithData(j.Tasks[0].Name, 0, 1) == discard {
				t.Errorf("with consent %t, got %+v, %v", discard, j.Restarted, err)
			}
		})
	}
}
