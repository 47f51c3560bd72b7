package history

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"cube/internal/protocol/rpc"
)

const start = 1_800_000_000

func measured(service string, at int64, memory float32) []rpc.Series {
	return []rpc.Series{{SeriesKey: rpc.SeriesKey{Service: service},
		Points: []rpc.Point{{At: at, Samples: 1, Memory: memory, MemoryPeak: memory}}}}
}

func TestStoreKeepsOneDayWithItsPeaks(t *testing.T) {
	var s Store
	const end = start + 48*3600
	s.Add(start, measured("gone.gone", start, 1), 10)
	for at := int64(start); at <= end; at += 10 {
		if at == end-7200 {
			s.Add(at, measured("web.web", at, 500), 10) // The next call repeats the time, and is ignored.
		}
		s.Add(at, measured("web.web", at, 20), 10)
	}
	all := s.series[rpc.SeriesKey{Service: "web.web"}]
	if len(s.series) != 1 || len(all[0]) != 361 || len(all[1]) != 361 {
		t.Errorf("got %d series, with %d and %d points", len(s.series), len(all[0]), len(all[1]))
	}
	p := s.Read(end, rpc.HistoryQuery{Job: "web", Last: 2 * time.Hour}).Series[0].Points[0]
	if p.MemoryPeak != 500 || p.Memory/p.Samples != 40 {
		t.Errorf("got %+v, want a peak of 500 and an average of 40", p)
	}
}

func TestSeriesAreLimited(t *testing.T) {
	var s Store
	s.Add(start, measured("web.web", start, 1), 100)
	for i := range 200 {
		s.Add(start, measured(fmt.Sprintf("t%d.many", i), start, 1), 100)
	}
	h := s.Read(start, rpc.HistoryQuery{Job: "web", Last: time.Hour})
	if len(h.Series) != 1 || !h.Full || len(s.series) != 100 {
		t.Errorf("got %+v of %d series", h, len(s.series))
	}
}

func TestRecordingResumesAfterTheClockIsSetBack(t *testing.T) {
	var s Store
	s.Add(start+9000, measured("", start+9000, 1), 10)
	s.Add(start, measured("", start, 2), 10)
	if p := s.Read(start, rpc.HistoryQuery{Last: time.Hour}).Series[0].Points; len(p) != 1 || p[0].Memory != 2 {
		t.Errorf("got %+v", p)
	}
}

func TestFileSurvivesATornWrite(t *testing.T) {
	f := File{Path: filepath.Join(t.TempDir(), "history")}
	const end = start + 10*(maxAppends+20)
	for at := int64(start); at <= end; at += 10 {
		if err := f.Append(at, measured("", at, 7)); err != nil {
			t.Fatal(err)
		}
	}
	content, _ := os.ReadFile(f.Path)
	if err := os.WriteFile(f.Path, append(content, `{"Now":18`...), 0o600); err != nil {
		t.Fatal(err)
	}
	again := File{Path: f.Path}
	again.Load()
	if !reflect.DeepEqual(again.series, f.series) {
		t.Error("the history has changed")
	}
}

func TestPercentile(t *testing.T) {
	var traffic rpc.Traffic
	traffic.Latency[Bucket(20*time.Millisecond)] = 90
	traffic.Latency[Bucket(3*time.Second)] = 9
	traffic.Latency[Bucket(time.Hour)] = 1
	for fraction, want := range map[float64]float32{0.5: 20, 0.95: 3000} {
		if got := Percentile(&traffic, fraction); got < want/growth || got > want*growth {
			t.Errorf("%v: got %v ms, want about %v", fraction, got, want)
		}
	}
}
