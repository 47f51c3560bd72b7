package logship

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"cube/api"
	"cube/client/driver/transcript"
	"cube/internal/lib/background"
	"cube/internal/lib/signal"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const gapText = "[cube: log lines are missing here]"

// program is a running instance whose output goes to two rotating files of 1 MiB.
type program struct {
	t       *testing.T
	dir     string
	output  *transcript.Writer
	written signal.Broadcast
}

func newProgram(t *testing.T) *program {
	p := &program{t: t, dir: t.TempDir()}
	root, err := os.OpenRoot(p.dir)
	if err != nil {
		t.Fatal(err)
	}
	p.output, err = transcript.NewWriter(root, 1<<20, 2)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.output.Close(); root.Close() })
	return p
}

func (p *program) print(s transcript.Stream, text string) {
	if err := p.output.Write(s, []byte(text)); err != nil {
		p.t.Fatal(err)
	}
	p.written.Notify()
}

// flood prints numbered lines of 10 kB, one per millisecond, and returns them.
func (p *program) flood(count int) (lines []string) {
	for i := range count {
		lines = append(lines, fmt.Sprintf("%010000d", i))
		p.print(transcript.Stdout, lines[i]+"\n")
		time.Sleep(time.Millisecond)
	}
	return lines
}

func (p *program) Logs(ctx context.Context, _ api.ID, r api.LogRequest) (io.ReadCloser, error) {
	return background.Pipe(ctx, func(ctx context.Context, w *io.PipeWriter) error {
		output, response := transcript.OpenOutput(p.dir), transcript.NewResponse(w, r)
		defer output.Close()
		for {
			written := p.written.Wait()
			if err := output.Each(response.Add); err != nil {
				return err
			}
			if !signal.Wait(ctx, written, time.Time{}) {
				return ctx.Err()
			}
		}
	}), nil
}

// inbox is a receiver that records batches. It also collects the shipper's own log.
type inbox struct {
	mu      sync.Mutex
	refuse  func([]line) error
	batches [][]line
	log     bytes.Buffer
}

func (b *inbox) target() *Target {
	return &Target{to: "inbox", newReceiver: func() receiver { return b }}
}
func (b *inbox) close() {}

func (b *inbox) send(_ context.Context, lines []line) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.refuse != nil {
		if err := b.refuse(lines); err != nil {
			return err
		}
	}
	b.batches = append(b.batches, lines)
	return nil
}

func (b *inbox) setRefuse(refuse func([]line) error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refuse = refuse
}

func down([]line) error { return errors.New("connection refused") }

// ship starts a shipper for the programs. Each program's slot is its index.
func (b *inbox) ship(t *testing.T, positions string, programs ...*program) *Shipper {
	s := Start(b.target(), positions, hclog.New(&hclog.LoggerOptions{Output: &b.log, Mutex: &b.mu}))
	t.Cleanup(s.Stop)
	for i, p := range programs {
		s.Track(api.ID(i+1), 1, p, Labels{Slot: uint32(i)})
	}
	return s
}

func (b *inbox) texts(slot uint32) (texts []string) {
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range slices.Concat(b.batches...) {
		if l.labels.Slot == slot {
			texts = append(texts, l.text)
		}
	}
	return texts
}

func (b *inbox) want(t *testing.T, slot uint32, want ...string) {
	t.Helper()
	if got := b.texts(slot); !slices.Equal(got, want) {
		t.Errorf("slot %d: got %d lines, want %d:\n%.20q\n%.20q", slot, len(got), len(want), got, want)
	}
}

func (b *inbox) wantLoggedOnce(t *testing.T, messages ...string) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, message := range messages {
		if strings.Count(b.log.String(), message) != 1 {
			t.Errorf("want %q once in:\n%s", message, &b.log)
		}
	}
}

func TestBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, b := newProgram(t), &inbox{}
		b.ship(t, "", p)
		p.print(transcript.Stdout, "one\n")
		time.Sleep(999 * time.Millisecond)
		b.want(t, 0)
		time.Sleep(time.Millisecond)
		b.want(t, 0, "one")
		lines := p.flood(150)
		b.want(t, 0, append([]string{"one"}, lines[:103]...)...)
	})
}

func TestLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, b := newProgram(t), &inbox{}
		b.ship(t, "", p)
		p.print(transcript.Stdout, "inter")
		p.print(transcript.Stderr, "same\r\nsame\n\n")
		p.print(transcript.Stdout, "rupted\n")
		p.print(transcript.Stdout, strings.Repeat("€", 30000)+"\n")
		time.Sleep(time.Second)
		b.want(t, 0, "same", "same", "", "interrupted", strings.Repeat("€", 21845), strings.Repeat("€", 8155))
		if l := b.batches[0]; l[0].stream != stderr || l[3].stream != stdout || !l[1].at.After(l[0].at) {
			t.Errorf("wrong streams, or equal timestamps: %v", l[:4])
		}
	})
}

// Loki stores the instances of a task as one stream per node, and drops a line if the stream already has the same text
// with the same timestamp.
func TestIdenticalLinesGetDifferentTimestamps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second, b := newProgram(t), newProgram(t), &inbox{}
		b.ship(t, "", first, second)
		for range 20 {
			for _, p := range []*program{first, second} {
				for _, s := range []transcript.Stream{transcript.Stdout, transcript.Stdout, transcript.Stderr} {
					p.print(s, "same\nsame\n")
					time.Sleep(20 * time.Microsecond)
				}
			}
		}
		time.Sleep(time.Second)
		b.want(t, 1, slices.Repeat([]string{"same"}, 120)...)
		times := map[int64]bool{}
		for _, l := range slices.Concat(b.batches...) {
			times[l.at.UnixNano()] = true
		}
		if len(times) != 240 {
			t.Errorf("240 lines have %d different timestamps", len(times))
		}
	})
}

func TestReceiverIsDownForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quiet, noisy, deleted, b := newProgram(t), newProgram(t), newProgram(t), &inbox{refuse: down}
		s := b.ship(t, "", quiet, noisy, deleted)
		few, many := quiet.flood(50), noisy.flood(1000)
		s.Forget(3)
		time.Sleep(time.Hour)
		if f := s.Facts(); f.Error != "connection refused" || f.FailingFor < time.Hour {
			t.Errorf("facts during the outage: %+v", f)
		}
		b.setRefuse(nil)
		time.Sleep(2 * time.Minute)

		b.want(t, 0, few...)
		got := b.texts(1)
		gap := slices.Index(got, gapText)
		if gap < 0 || gap > 300 {
			t.Fatalf("the gap is at line %d, want it after the few MiB that fit in memory and in the open file", gap)
		}
		kept := len(got) - gap - 1
		b.want(t, 1, slices.Concat(many[:gap], []string{gapText}, many[len(many)-max(kept, 100):])...)
		b.wantLoggedOnce(t, "failed to ship logs", "has resumed", "were not shipped", "gaps=2 rejected_lines=0")
		if f := s.Facts(); f.Error != "" || f.Gaps != 2 {
			t.Errorf("facts after the outage: %+v", f)
		}
	})
}

func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		positions, p, b := filepath.Join(t.TempDir(), "positions"), newProgram(t), &inbox{}
		s := b.ship(t, positions, p)
		p.print(transcript.Stdout, "a\na\n")
		p.print(transcript.Stderr, "b\n")
		synctest.Wait()
		s.Stop()
		b.want(t, 0, "a", "a", "b")

		p.print(transcript.Stdout, "a\n") // has the same timestamp as the lines that were shipped
		b = &inbox{refuse: down}
		s = b.ship(t, positions, p)
		time.Sleep(time.Minute)
		s.Stop()

		b = &inbox{}
		s = b.ship(t, positions, p)
		time.Sleep(time.Minute)
		b.want(t, 0, "a")
		crashed := &inbox{} // The position is also saved without a call to Stop.
		second := crashed.ship(t, positions, p)
		time.Sleep(time.Minute)
		crashed.want(t, 0)
		second.Stop()
		s.Stop()

		lines := p.flood(300)
		b = &inbox{}
		s = b.ship(t, positions, p)
		time.Sleep(time.Minute)
		b.want(t, 0, append([]string{gapText}, lines[105:]...)...)
		s.Stop()

		p.print(transcript.Stderr, "rotated, but nothing is missing\n")
		b = &inbox{}
		b.ship(t, positions, p)
		time.Sleep(time.Minute)
		b.want(t, 0, "rotated, but nothing is missing")
	})
}

func TestDamagedPositions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, b := newProgram(t), &inbox{}
		p.print(transcript.Stdout, "one\n")
		b.ship(t, writeFile(t, `{"1/":{"Run":1},"2/`), p)
		time.Sleep(time.Second)
		b.want(t, 0, "one")
		b.wantLoggedOnce(t, "failed to read log shipping positions")
	})
}

func TestRejectedBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProgram(t)
		b := &inbox{refuse: func(lines []line) error {
			if lines[0].text == "old" {
				return &rejection{lines: len(lines), reason: "too old"}
			}
			if slices.ContainsFunc(lines, func(l line) bool { return l.text == "huge" }) {
				return &rejection{lines: len(lines), reason: "too large", tooLarge: true}
			}
			return nil
		}}
		b.ship(t, "", p)
		for _, batch := range []string{"old\nold\n", "a\nb\nhuge\nc\nd\n", "e\n"} {
			p.print(transcript.Stdout, batch)
			time.Sleep(2 * time.Second)
		}
		time.Sleep(time.Minute)
		b.want(t, 0, "a", "b", "c", "d", "e")
		b.wantLoggedOnce(t, "were not shipped", `gaps=0 rejected_lines=3 reason="too large"`)
	})
}

func TestThrottledUntilTargetChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, next := newProgram(t), &inbox{}
		b := &inbox{refuse: func([]line) error { return &throttled{errors.New("slow down"), 5 * time.Minute} }}
		s := b.ship(t, "", p)
		p.print(transcript.Stdout, "one\n")
		time.Sleep(2 * time.Second)
		b.setRefuse(nil)
		time.Sleep(4 * time.Minute)
		s.SetTarget(next.target())
		b.want(t, 0)
		next.want(t, 0, "one")
	})
}

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
