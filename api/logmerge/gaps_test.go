package logmerge

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"cube/api"
)

func TestCopyLog(t *testing.T) {
	const log = "one\n" + api.LogGap + "[cube] quoted: " + api.LogGap + api.LogGap + "\n[cu"
	const want = "one\nGAP[cube] quoted: " + api.LogGap + "GAP\n[cu"
	for _, from := range []io.Reader{strings.NewReader(log), iotest.OneByteReader(strings.NewReader(log))} {
		var got strings.Builder
		if _, err := copyLog(&got, from, func() { got.WriteString("GAP") }); err != nil || got.String() != want {
			t.Errorf("got %q, %v, want %q", &got, err, want)
		}
	}
}

func TestGapDuringInterruption(t *testing.T) {
	line := func(second int64) []byte { return append(api.AppendLogTime(nil, time.Unix(second, 0)), "text\n"...) }
	for oldest, want := range map[int64]int{1: 0, 2: 1} {
		gaps := 0
		s := newMerger(printer{io.Discard}, 0, time.Now).open(t.Context(), nil)
		s.gap = func() { gaps++ }
		s.Write(line(1))
		s.resume(api.LogRequest{})
		s.Write(append(line(oldest), line(3)...))
		if gaps != want {
			t.Errorf("resuming after line 1 with line %d reports %d gaps, want %d", oldest, gaps, want)
		}
	}
}

func TestResumeAfterLinesOutOfOrder(t *testing.T) {
	s := newMerger(printer{io.Discard}, 0, time.Now).open(t.Context(), nil)
	s.gap = func() { t.Error("reported a gap") }
	send := func(micros ...int64) {
		for _, at := range micros {
			s.enqueue(append(api.AppendLogTime(nil, time.UnixMicro(1e15+at)), "line"...), 0)
		}
	}
	send(1, 3, 2)
	s.resume(api.LogRequest{})
	send(3, 2, 4)
	if len(s.queue) != 4 {
		t.Errorf("got %d lines, want 4", len(s.queue))
	}
}
