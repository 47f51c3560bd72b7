package logmerge

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
)

type printer struct{ io.Writer }

func (p printer) Line(l Line) error {
	_, err := fmt.Fprintf(p, "%s | %s\n", l.Instance.Name, l.Text)
	return err
}
func (printer) Flush() error  { return nil }
func (printer) Notify(Notice) {}

func TestLineSplitter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		m := newMerger(printer{&out}, followDelay, time.Now)
		a, b := m.open(t.Context(), &api.Allocation{Name: "a"}), m.open(t.Context(), &api.Allocation{Name: "b"})
		done := make(chan error)
		go func() { done <- m.run(t.Context()) }()
		for _, w := range []struct {
			to   *stream
			text string
		}{{a, "- one "}, {b, "- x\n- y"}, {a, "line\n- \n"}, {b, "z"}} {
			if n, err := w.to.Write([]byte(w.text)); n != len(w.text) || err != nil {
				t.Fatalf("wrote %d of %q: %v", n, w.text, err)
			}
		}
		synctest.Wait()
		a.Close()
		b.Close()
		m.finish()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if got, want := out.String(), "a | one line\nb | x\na | \nb | yz\n"; got != want &&
			got != "a | one line\na | \nb | x\nb | yz\n" {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestEndlessLineIsWritten(t *testing.T) {
	out := 0
	w := &Splitter{OnLine: func(line []byte, _ int) error { out += len(line); return nil }}
	for range 5 {
		w.Write(bytes.Repeat([]byte("x"), maxPartial/4))
	}
	if out < maxPartial {
		t.Errorf("only %d bytes were written", out)
	}
}

// TestSlowReaderCostsNoMemory writes to a merger whose output is never read.
func TestSlowReaderCostsNoMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		out, in := io.Pipe()
		m := newMerger(printer{in}, followDelay, time.Now)
		sizes := [3]int{1000, 1000, 0}
		var streams sync.WaitGroup
		var taken [3]int
		for n := range taken {
			s := m.open(ctx, &api.Allocation{})
			line := []byte("- " + strings.Repeat("x", sizes[n]) + "\n")
			streams.Go(func() {
				for range 2 * mergeLines {
					if _, err := s.Write(line); err != nil {
						return
					}
					taken[n]++
				}
			})
		}
		done := make(chan error)
		go func() { done <- m.run(ctx) }()
		synctest.Sleep(time.Hour)
		for n, lines := range taken {
			if lines > min(mergeBuffer/max(1, sizes[n]), mergeLines)+2 {
				t.Errorf("%d lines of stream %d were taken that nobody has read", lines, n)
			}
		}
		cancel()
		streams.Wait()
		out.Close()
		<-done
	})
}

func TestLongLinesAreTruncated(t *testing.T) {
	var got []string
	w := &Splitter{Limit: 4, OnLine: func(line []byte, omitted int) error {
		got = append(got, fmt.Sprint(string(line), "+", omitted))
		return nil
	}}
	for _, text := range []string{"abc", "defg", "h\nfour\n\nunfinished"} {
		w.Write([]byte(text))
	}
	w.Close()
	if want := []string{"abcd+4", "four+0", "+0", "unfi+6"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
