package rpc

import (
	"context"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"

	"cube/api"
	"cube/internal/model"
)

func TestWorker(t *testing.T) {
	node := &node{}
	s := httptest.NewServer(NewWorkerHandler(node))
	defer s.Close()
	w := NewWorker(redirect{s.URL})
	if err := w.Ping(t.Context()); err != nil {
		t.Error(err)
	}
	load, err := w.Stats(t.Context())
	if err != nil || load.CPU != 12 || load.Load1 != 0.5 {
		t.Errorf("%+v, %v", load, err)
	}
	measured, err := w.Usage(t.Context(), []api.ID{7, 8})
	if want, _ := node.Usage(t.Context(), []api.ID{7, 8}); err != nil || !cmp.Equal(measured, want) {
		t.Errorf("usage: got %+v, %v; want %+v", measured, err, want)
	}
	totals, err := w.RequestTotals(t.Context(), []string{"web.web"})
	if want, _ := node.RequestTotals(t.Context(), []string{"web.web"}); err != nil || !cmp.Equal(totals, want) {
		t.Errorf("requests: got %+v, %v; want %+v", totals, err, want)
	}
	change := model.VolumeChange{Step: model.VolumeMake, Name: "db", ReadOnly: true, By: "ann",
		Request: "r",
		NoUndo:  true}
	done, err := w.Volume(t.Context(), change)
	if want, _ := node.Volume(t.Context(), change); err != nil || !cmp.Equal(done, want) {
		t.Errorf("volume: got %+v, %v; want %+v", done, err, want)
	}
	r, err := w.Logs(t.Context(), api.MakeID(1, 2), api.LogRequest{Tail: 3})
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(r)
	r.Close()
	if err != nil || string(b) != "4294967298 3" {
		t.Errorf("%q, %v", b, err)
	}
	if _, err := w.Logs(t.Context(), 0, api.LogRequest{}); api.CodeOf(err) != api.CodeNotFound {
		t.Errorf("logs of an unknown allocation: %v", err)
	}
}

func (*node) Exec(context.Context, api.ID, api.ExecRequest) (io.ReadWriteCloser, error) {
	return nil, api.Errorf(api.CodeConflict, "not running")
}

type node struct{}

func (*node) Ping(context.Context) error { return nil }
func (*node) Facts(context.Context, *model.FactsRequest) (*model.MachineFacts, error) {
	return &model.MachineFacts{}, nil
}
func (*node) Stats(context.Context) (*api.NodeLoad, error) {
	return &api.NodeLoad{CPU: 12, Load1: 0.5}, nil
}
func (*node) Usage(_ context.Context, ids []api.ID) (all []model.AllocationUsage, err error) {
	for _, id := range ids {
		all = append(all, model.AllocationUsage{ID: id,
			Usage: api.Usage{CPU: int64(id) * 10, Memory: 5, At: time.Unix(3, 4000).UTC()},
			Checks: []api.CheckStatus{{Name: "up", Type: api.CheckTCP, Every: time.Second, Health: api.HealthUnhealthy,
				Message: "refused"}}})
	}
	return all, nil
}
func (*node) SetEdgeMode(context.Context, api.EdgeMode) error { return nil }

func (*node) RequestSamples(context.Context, string) ([]model.RequestSample, error) {
	return nil, nil
}

func (*node) AccessLog(context.Context, *AccessLogQuery) (*AccessLog, error) {
	return &AccessLog{}, nil
}

func (*node) RequestTotals(_ context.Context, services []string) (map[string]RequestTotal, error) {
	return map[string]RequestTotal{services[0]: {Counter: 1<<64 - 1, Elapsed: 2, Busy: -3}}, nil
}

func (*node) LookUpTag(context.Context, model.TagQuery) (*model.TagAnswer, error) {
	return nil, api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (*node) FindConflicts(context.Context, model.ConflictQuery) ([]model.Conflict, error) {
	return nil, api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (*node) SendVolume(_ context.Context, name string) (io.ReadCloser, error) {
	switch name {
	case "missing":
		return nil, api.Errorf(api.CodeNotFound, "no such volume")
	case "broken":
		return io.NopCloser(io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrClosedPipe))), nil
	}
	return io.NopCloser(strings.NewReader("files of " + name)), nil
}

func (*node) ReceiveVolume(context.Context, model.VolumeChange, io.Reader) error {
	return api.Errorf(api.CodeNotSupported, "not supported by the fake node")
}

func (*node) Volume(_ context.Context, c model.VolumeChange) (*model.VolumeDone, error) {
	made := api.VolumeOrigin{By: c.By + c.Request, At: time.Unix(3, 4000).UTC()}
	return &model.VolumeDone{Volume: api.NodeVolume{Name: c.Name, ReadOnly: c.ReadOnly,
		Made: &made}, Kept: c.NoUndo}, nil
}

func (*node) Logs(_ context.Context, id api.ID, r api.LogRequest) (io.ReadCloser, error) {
	if id == 0 {
		return nil, api.Errorf(api.CodeNotFound, "no such allocation")
	}
	return io.NopCloser(strings.NewReader(fmt.Sprintf("%d %d", id, r.Tail))), nil
}

// redirect sends all requests to one server, like the transport of a session.
type redirect struct{ base string }

func (d redirect) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Host = strings.TrimPrefix(d.base, "http://")
	return http.DefaultTransport.RoundTrip(r)
}

func (*node) Paths(context.Context, string) (*Paths, error) { return &Paths{}, nil }

func (*node) SearchLogs(context.Context, LogSearch) (iter.Seq[api.LogEntry], error) {
	return func(func(api.LogEntry) bool) {}, nil
}

func (*node) History(context.Context, HistoryQuery) (*History, error) { return &History{}, nil }

func TestSendVolume(t *testing.T) {
	server := httptest.NewServer(NewWorkerHandler(&node{}))
	defer server.Close()
	fetch := func(name string) ([]byte, error) {
		in, err := NewWorker(redirect{server.URL}).SendVolume(t.Context(), name)
		if err != nil {
			return nil, err
		}
		defer in.Close()
		return io.ReadAll(in)
	}
	if got, err := fetch("db"); string(got) != "files of db" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := fetch("missing"); api.CodeOf(err) != api.CodeNotFound {
		t.Errorf("missing volume: %v", err)
	}
	if got, err := fetch("broken"); err == nil {
		t.Errorf("an interrupted stream succeeded: %q", got)
	}
}
