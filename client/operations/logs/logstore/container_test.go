package logstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/internal/protocol/rpc"
)

// growingLog is the log of a running container.
type growingLog struct{ records []string }

func (g *growingLog) print(second int64, records ...string) {
	for _, r := range records {
		g.records = append(g.records, "@"+api.FormatLogTime(time.Unix(second, 0))+"\n"+r+"\n")
	}
}

func (g *growingLog) container() Container {
	c := container("web", 0, "")
	c.Records = func(context.Context) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(strings.Join(g.records, ""))), nil
	}
	return c
}

func (g *growingLog) copyTo(t *testing.T, s *Store) {
	t.Helper()
	if err := s.Append(t.Context(), g.container()); err != nil {
		t.Fatal(err)
	}
}

// The reference is a search of a log that was never copied or rotated.
func TestCopiesNeitherLoseNorRepeatLines(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		var log, whole growingLog
		s, empty := New(t.TempDir(), Limits{}), New("", Limits{})
		now, bursts := int64(1000), []int{} // how many records the log has of each time
		copied := 0                         // bursts
		q := api.LogSearch{Grep: "^", Context: 1}
		compare := func(live ...Container) {
			want, _ := find(t, empty, "web", q, whole.container())
			if got, notices := find(t, s, "web", q, live...); !slices.Equal(got, want) || notices != "" {
				r.Fatalf("got %q and %q, want %q", got, notices, want)
			}
		}
		r.Repeat(map[string]func(*rapid.T){
			"print": func(r *rapid.T) {
				if len(bursts) == 0 || rapid.Bool().Draw(r, "later") {
					now++
					bursts = append(bursts, 0)
				}
				record := rapid.SampledFrom([]string{"1 a", "1 b", "2 a", "1+c", "2+d", "1 "}).Draw(r, "record")
				log.print(now^1, record) // The times are out of order.
				whole.print(now^1, record)
				bursts[len(bursts)-1]++
			},
			"copy": func(*rapid.T) {
				log.copyTo(t, s)
				copied = len(bursts)
			},
			"rotate": func(*rapid.T) {
				for ; copied > 1; copied-- {
					log.records = log.records[bursts[0]:]
					bursts = bursts[1:]
				}
			},
			"restart": func(*rapid.T) { s = New(s.dir, Limits{}) },
			"":        func(*rapid.T) { compare(log.container()) },
		})
		add(t, s, log.container())
		compare(log.container())
		compare()
	})
}

func TestRotationPastTheCopyIsReported(t *testing.T) {
	for name, copiedAt := range map[string]int64{"steady clock": 1, "clock set back": time.Now().Unix() + 3600} {
		t.Run(name, func(t *testing.T) {
			s, log := New(t.TempDir(), Limits{}), &growingLog{}
			log.print(copiedAt, "1 a", "1+cut")
			log.copyTo(t, s)
			log.records = nil
			log.print(9, "1 z")
			const notice = "1970-01-01T00:00:09Z may be missing"
			expect(t, s, "web", "a,cut,z", notice, log.container())
			log.copyTo(t, s)
			lines, notices := find(t, s, "web", api.LogSearch{}, log.container())
			if len(lines) != 3 || strings.Count(notices, notice) != 1 {
				t.Errorf("after the copy: %q and %q", lines, notices)
			}
		})
	}
}

func TestPowerCutShortensTheDriversLog(t *testing.T) {
	s, log := New(t.TempDir(), Limits{}), &growingLog{}
	log.print(1, "1 a", "1 b")
	log.copyTo(t, s)
	log.records = log.records[:1]
	add(t, s, log.container())
	expect(t, s, "web", "a,b", "may be missing")
}

func TestLongCopyResumesAfterAFailure(t *testing.T) {
	s, log := New(t.TempDir(), Limits{}), &growingLog{}
	const lines = fileBytes / 10_000 * 3 / 2
	for i := range lines {
		log.print(int64(i+1), fmt.Sprintf("1 %10000d", i))
	}
	broken := log.container()
	broken.Records = func(ctx context.Context) (io.ReadCloser, error) {
		body, err := log.container().Records(ctx)
		return io.NopCloser(io.MultiReader(body, iotest.ErrReader(errors.New("no engine")))), err
	}
	if err := s.Append(t.Context(), broken); err == nil || len(s.filesAfter(&broken.Source, nil)) != 1 {
		t.Fatalf("want an error after the first file, got %v", err)
	}
	log.copyTo(t, s)
	if got, notices := find(t, s, "web", api.LogSearch{}); len(got) != lines || notices != "" {
		t.Errorf("got %d of %d lines, and %q", len(got), lines, notices)
	}
}

func TestDamagedPositionRepeatsNothing(t *testing.T) {
	s, log := New(t.TempDir(), Limits{}), &growingLog{}
	log.print(1, "1 a")
	log.copyTo(t, s)
	f := s.jobs["web"].files[0]
	if err := os.Truncate(s.pathOf(f), f.Trailer); err != nil {
		t.Fatal(err)
	}
	log.print(2, "1 b")
	expect(t, s, "web", "a,b", "may be missing", log.container())
}

func TestSearchFindsLinesThatMoveToTheStore(t *testing.T) {
	s, log := New(t.TempDir(), Limits{}), &growingLog{}
	log.print(1, "1 a")
	log.copyTo(t, s)
	entries, err := s.Search(t.Context(), rpc.LogSearch{Job: "web"}, []Container{log.container()})
	if err != nil {
		t.Fatal(err)
	}
	log.print(2, "1 b")
	log.print(3, "1 c")
	log.copyTo(t, s)
	log.print(4, "1 d")
	log.records = log.records[2:]
	got := ""
	for e := range entries {
		got += e.Text + e.Message
	}
	if got != "abcd" {
		t.Errorf("got %q", got)
	}
}
