package transcript

import (
	"cmp"
	"math"
	"slices"

	"cube/api"
)

// Tail keeps the most recent lines of a log. It discards any line whose beginning is missing.
type Tail struct {
	lines   int // maximum number of lines
	size    int // bytes to keep per stream
	streams map[Stream]*streamTail
	added   int  // number of lines so far
	cut     bool // earlier output is missing
}

// streamTail holds the most recent lines from a single stream.
type streamTail struct {
	lines []tailLine
	bytes int
}

type tailLine struct {
	Record
	number int // line number across both streams
}

// maxTail caps memory usage when a request asks for a very large number of lines.
const maxTail = 16 << 20

func newTail(lines, size int) *Tail {
	return &Tail{lines: lines, size: size, streams: map[Stream]*streamTail{Stdout: {}, Stderr: {}}}
}

// LastLines returns a Tail that keeps the last n lines, up to about 16 MiB per stream.
func LastLines(n int) *Tail { return newTail(n, maxTail) }

// LastBytes returns a Tail that keeps the last n bytes of each stream, rounded up to whole lines.
func LastBytes(n int) *Tail { return newTail(math.MaxInt, n) }

// Add adds a copy of the record.
func (t *Tail) Add(r Record) {
	if r.Stream == Gap {
		t.cut = true
		return
	}
	s := t.streams[r.Stream]
	if n := len(s.lines); n == 0 || s.lines[n-1].Whole() || len(s.lines[n-1].Text) >= api.MaxLogLine {
		s.lines = append(s.lines, tailLine{Record{Stream: r.Stream, At: r.At}, t.added})
		t.added++
	}
	last := &s.lines[len(s.lines)-1]
	last.Text = append(last.Text, r.Text...)
	s.bytes += len(r.Text)
	for len(s.lines) > 1 {
		surplus := len(s.lines) > t.lines || s.bytes-len(s.lines[0].Text) >= t.size
		if !surplus {
			break
		}
		s.bytes -= len(s.lines[0].Text)
		s.lines[0] = tailLine{}
		s.lines = s.lines[1:]
		t.cut = true
	}
}

// memory estimates the bytes that the lines take.
func (t *Tail) memory() int64 {
	const perLine = 80
	out, errs := t.streams[Stdout], t.streams[Stderr]
	return int64(out.bytes + errs.bytes + perLine*(len(out.lines)+len(errs.lines)))
}

// Records returns one record for each line that was kept, oldest first.
func (t *Tail) Records() []Record {
	lines := slices.Concat(t.streams[Stdout].lines, t.streams[Stderr].lines)
	slices.SortFunc(lines, func(a, b tailLine) int { return cmp.Compare(a.number, b.number) })
	var records []Record
	for _, l := range lines[max(0, len(lines)-t.lines):] {
		records = append(records, l.Record)
	}
	return records
}
