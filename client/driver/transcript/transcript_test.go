package transcript

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/client/driver"
)

// chunk is the result of a single read of a program's output.
type chunk struct {
	stream Stream
	text   string
}

func chunks(t *rapid.T) []chunk {
	one := rapid.Custom(func(t *rapid.T) chunk {
		return chunk{
			rapid.SampledFrom([]Stream{Stdout, Stderr}).Draw(t, "stream"),
			rapid.StringOfN(rapid.RuneFrom([]rune("ab1 +\n\x00é")), 1, 40, -1).Draw(t, "text"),
		}
	})
	return rapid.SliceOfN(one, 0, 30).Draw(t, "chunks")
}

func open(t testing.TB, dir string) *os.Root {
	t.Helper()
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	return root
}

func collect(into *strings.Builder, want Stream) func(Record) error {
	return func(r Record) error {
		if want == 0 || r.Stream == want {
			into.Write(r.Text)
		}
		return nil
	}
}

// TestRoundTrip writes chunks of both streams to a rotating set of files while a reader is following.
func TestRoundTrip(t *testing.T) {
	parent := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		dir, err := os.MkdirTemp(parent, "")
		if err != nil {
			rt.Fatal(err)
		}
		root, err := os.OpenRoot(dir)
		if err != nil {
			rt.Fatal(err)
		}
		defer root.Close()
		w, err := NewWriter(root, 64, 1000)
		if err != nil {
			rt.Fatal(err)
		}
		output := OpenOutput(dir)
		defer output.Close()
		var want, got strings.Builder
		for _, c := range chunks(rt) {
			if err := w.Write(c.stream, []byte(c.text)); err != nil {
				rt.Fatal(err)
			}
			want.WriteString(c.text)
			if rapid.Bool().Draw(rt, "look") {
				if err := output.Each(collect(&got, 0)); err != nil {
					rt.Fatal(err)
				}
			}
		}
		if err := w.Close(); err != nil {
			rt.Fatal(err)
		}
		if err := output.Each(collect(&got, 0)); err != nil {
			rt.Fatal(err)
		}
		if got.String() != want.String() {
			rt.Fatalf("written %q, read %q", want.String(), got.String())
		}
	})
}

// TestTail compares Tail with a simple implementation that keeps all lines and returns the last n.
func TestTail(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 8).Draw(t, "n")
		tail := LastLines(n)
		var all strings.Builder // only one stream, because Tail does not count interleaved lines
		for _, c := range chunks(t) {
			all.WriteString(c.text)
			if err := Split(Stdout, time.Time{}, []byte(c.text), func(r Record) error {
				tail.Add(r)
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		lines := strings.SplitAfter(all.String(), "\n")
		if lines[len(lines)-1] == "" {
			lines = lines[:len(lines)-1]
		}
		lines = lines[max(0, len(lines)-n):]
		var got strings.Builder
		for _, r := range tail.Records() {
			got.Write(r.Text)
		}
		if want := strings.Join(lines, ""); got.String() != want {
			t.Fatalf("the last %d lines of %q are %q, want %q", n, all.String(), got.String(), want)
		}
	})
}

func TestLastBytes(t *testing.T) {
	tail := LastBytes(100)
	for i := range 1000 {
		tail.Add(Record{Stream: Stdout, Text: fmt.Appendf(nil, "out %d\n", i)})
		if i%10 == 0 {
			tail.Add(Record{Stream: Stderr, Text: fmt.Appendf(nil, "err %d\n", i)})
		}
	}
	for s, last := range map[Stream]string{Stdout: "out 999\n", Stderr: "err 990\n"} {
		var got strings.Builder
		for _, r := range tail.Records() {
			if r.Stream == s {
				got.Write(r.Text)
			}
		}
		if got.Len() < 100 || got.Len() >= 100+len(last) || !strings.HasSuffix(got.String(), last) {
			t.Errorf("stream %c keeps %q, want about the last 100 bytes", s, got.String())
		}
	}
}

// TestTailSizeLimit checks that a Tail is limited in size even if the number of lines is huge.
func TestTailSizeLimit(t *testing.T) {
	tail, long := LastLines(1<<30), bytes.Repeat([]byte("x"), maxText)
	long[len(long)-1] = '\n'
	for range 3 * maxTail / maxText {
		tail.Add(Record{Stream: Stdout, Text: long})
	}
	if n := len(tail.Records()); n != maxTail/maxText {
		t.Errorf("%d lines are held, want %d", n, maxTail/maxText)
	}
}

// TestResponse compares Response with a simple implementation that first collects all lines with their start times and
// then selects from them.
func TestResponse(t *testing.T) {
	begin := time.Date(2026, 11, 23, 10, 0, 0, 0, time.UTC)
	type whole struct {
		at   time.Time
		text string
	}
	rapid.Check(t, func(t *rapid.T) {
		r := api.LogRequest{
			Stream: "stdout", Tail: rapid.IntRange(-1, 5).Draw(t, "tail"),
			Timestamps: rapid.Bool().Draw(t, "timestamps"),
			Since:      begin.Add(time.Duration(rapid.IntRange(-1, 30).Draw(t, "since")) * time.Second),
		}
		var got, want strings.Builder
		var lines []whole
		resp, open := NewResponse(&got, r), false
		for n, c := range chunks(t) {
			at := begin.Add(time.Duration(n) * time.Second)
			if err := Split(c.stream, at, []byte(c.text), resp.Add); err != nil {
				t.Fatal(err)
			}
			if c.stream == Stdout {
				for text := range strings.Lines(c.text) {
					if !open {
						lines = append(lines, whole{at: at})
					}
					lines[len(lines)-1].text += text
					open = !strings.HasSuffix(text, "\n")
				}
			}
			if rapid.IntRange(0, 9).Draw(t, "end") == 0 {
				if err := resp.EndRun(); err != nil {
					t.Fatal(err)
				}
				if open && r.Timestamps {
					lines[len(lines)-1].text += "\n"
				}
				open = false
			}
		}
		if err := errors.Join(resp.EndRun(), resp.EndHistory()); err != nil {
			t.Fatal(err)
		}
		if open && r.Timestamps {
			lines[len(lines)-1].text += "\n"
		}
		lines = slices.DeleteFunc(lines, func(l whole) bool { return l.at.Before(r.Since) })
		// Without timestamps, the last line of one run can be joined with the first line of the next run, which changes
		// the number of lines.
		if r.Tail >= 0 && r.Timestamps {
			lines = lines[max(0, len(lines)-r.Tail):]
		} else if r.Tail >= 0 {
			return
		}
		for _, l := range lines {
			if r.Timestamps {
				want.Write(api.AppendLogTime(nil, l.at))
			}
			want.WriteString(l.text)
		}
		if got.String() != want.String() {
			t.Fatalf("the response is %q, want %q", got.String(), want.String())
		}
	})
}

// TestFollowJoinsPartialLines adds partial lines from both streams, before and after EndHistory.
func TestFollowJoinsPartialLines(t *testing.T) {
	at := time.Date(2026, 11, 23, 10, 0, 0, 0, time.UTC)
	var got strings.Builder
	longest := strings.Repeat("x", api.MaxLogLine)
	a := NewResponse(&got, api.LogRequest{Tail: 2, Timestamps: true})
	for n, step := range []func() error{
		func() error { return a.Add(Record{Stream: Stdout, At: at, Text: []byte("old\n")}) },
		func() error { return a.Add(Record{Stream: Stderr, At: at, Text: []byte("news\n")}) },
		func() error { return a.Add(Record{Stream: Stdout, At: at, Text: []byte("half a ")}) },
		a.EndHistory,
		func() error { return a.Add(Record{Stream: Stderr, Text: []byte("no time\n")}) },
		func() error { return a.Add(Record{Stream: Stdout, At: at.Add(time.Hour), Text: []byte("line\n")}) },
		func() error { return Split(Stdout, at, []byte(longest), a.Add) },
		func() error { return a.Add(Record{Stream: Stdout, At: at, Text: []byte("\n")}) },
		func() error { return a.Add(Record{Stream: Stdout, At: at, Text: []byte("the end")}) },
		a.EndRun,
	} {
		if err := step(); err != nil {
			t.Fatalf("step %d: %v", n, err)
		}
	}
	stamp := "2026-11-23T10:00:00.000000000Z "
	want := stamp + "news\n- no time\n" + stamp + "half a line\n" + stamp + longest + "\n" +
		stamp + "the end\n"
	if got.String() != want {
		t.Errorf("the response is %.200q, want %.200q", got.String(), want)
	}
}

// TestTimesAreKept checks record timestamps. A line that no timestamp precedes must have the zero time.
func TestTimesAreKept(t *testing.T) {
	at := time.Date(2026, 11, 23, 10, 5, 1, 123_000_000, time.UTC)
	var e encoder
	var file []byte
	for _, r := range []Record{
		{Stream: Stdout, Text: []byte("nobody knows when\n")},
		{Stream: Stdout, At: at, Text: []byte("one\n")},
		{Stream: Stderr, At: at, Text: []byte("the same millisecond\n")},
		{Stream: Stdout, At: at.Add(time.Millisecond), Text: []byte("@2026-11-23T10:05:01.123Z\n")},
	} {
		file = e.append(file, r)
	}
	want := "1 nobody knows when\n@2026-11-23T10:05:01.123Z\n1 one\n2 the same " +
		"millisecond\n@2026-11-23T10:05:01.124Z\n1 @2026-11-23T10:05:01.123Z\n"
	if string(file) != want {
		t.Errorf("the file is %q, want %q", file, want)
	}
	var times []time.Time
	for r := NewReader(bytes.NewReader(file)); ; {
		record, err := r.Next()
		if err != nil {
			break
		}
		times = append(times, record.At)
	}
	kept := at.Truncate(time.Millisecond)
	if want := []time.Time{{}, kept, kept, kept.Add(time.Millisecond)}; !slices.EqualFunc(times, want,
		time.Time.Equal) {
		t.Errorf("its times are %v, want %v", times, want)
	}
}

func TestRotationBoundsTheDisk(t *testing.T) {
	dir := t.TempDir()
	w, err := NewWriter(open(t, dir), 1000, 3)
	if err != nil {
		t.Fatal(err)
	}
	late := OpenOutput(dir)
	defer late.Close()
	for i := range 1000 {
		if err := w.Write(Stdout, fmt.Appendf(nil, "line %d\n", i)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(files) != 3 {
		t.Errorf("the files are %v, %v, want three", files, err)
	}
	var got strings.Builder
	if err := late.Each(collect(&got, 0)); err != nil {
		t.Fatal(err)
	}
	var first, want = 0, strings.Builder{}
	if _, err := fmt.Sscanf(got.String(), "line %d", &first); err != nil {
		t.Fatal(err)
	}
	for i := first; i < 1000; i++ {
		fmt.Fprintf(&want, "line %d\n", i)
	}
	if got.String() != want.String() || first > 900 {
		t.Errorf("the remaining output starts with line %d and has gaps: %q", first, got.String())
	}
}

func TestReaderSkipsCorruptLines(t *testing.T) {
	text := "1 one\n" + "garbage\n" + "\n" + "3 no stream\n" + strings.Repeat("x", 100<<10) + "\n" + "2 two\n" + "1+thr"
	r := NewReader(strings.NewReader(text))
	var got strings.Builder
	for {
		record, err := r.Next()
		if err != nil {
			break
		}
		got.Write(record.Text)
	}
	if got.String() != "one\ntwo\n" {
		t.Errorf("reading a damaged file returns %q", got.String())
	}
}

func TestLongLines(t *testing.T) {
	long := bytes.Repeat([]byte("é"), 50<<10)
	var text []byte
	var e encoder
	if err := Split(Stderr, time.Time{}, append(long, '\n'), func(r Record) error {
		if len(r.Text) > maxText {
			t.Errorf("a record has %d bytes", len(r.Text))
		}
		text = e.append(text, r)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	var got []byte
	r := NewReader(bytes.NewReader(text))
	for record, err := r.Next(); err == nil; record, err = r.Next() {
		got = append(got, record.Text...)
	}
	if !bytes.Equal(got, append(long, '\n')) {
		t.Errorf("a long line is read as %d bytes, want %d", len(got), len(long)+1)
	}
}

func TestArchive(t *testing.T) {
	dir, home := t.TempDir(), t.TempDir()
	a, err := OpenArchive(dir)
	if err != nil {
		t.Fatal(err)
	}
	one, gone := api.MakeID(1, 2), api.MakeID(1, 3)
	vanishing := filepath.Join(home, "vanishing")
	if err := os.Mkdir(vanishing, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{a.Register(one, "/elsewhere"), a.Register(one, home), a.Register(one, home),
		a.Register(gone, vanishing), os.Remove(vanishing)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for n := range uint32(5) {
		tail := LastBytes(KeepBytes)
		tail.Add(Record{Stream: Stdout, Text: fmt.Appendf(nil, "run %d\n", n)})
		if err := a.Keep(driver.Key{Allocation: one, Restarts: n}, tail); err != nil {
			t.Fatal(err)
		}
	}
	for n := range uint32(5) { // two runs of the main instance
		tail := LastBytes(KeepBytes)
		tail.Add(Record{Stream: Stdout, Text: fmt.Appendf(nil, "part %d\n", n)})
		if err := a.Keep(driver.Key{Allocation: one, Restarts: (n + 2) % 4, Of: n / 3, Part: "kept"},
			tail); err != nil {
			t.Fatal(err)
		}
	}
	if err := a.Keep(driver.Key{Allocation: gone}, LastBytes(1)); err != nil {
		t.Errorf("saving output of a missing allocation returns %v", err)
	}
	b, err := OpenArchive(dir) // after an agent restart
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	if err := b.WriteKept(one, "", NewResponse(&got, api.LogRequest{Tail: -1})); err != nil ||
		got.String() != "run 2\nrun 3\nrun 4\n" {
		t.Errorf("the saved output is %q, %v, want the last three runs", got.String(), err)
	}
	got.Reset()
	last := driver.Key{Allocation: one, Restarts: 4}
	resp := NewResponse(&got, api.LogRequest{Tail: -1})
	if err := errors.Join(b.WriteKept(one, "", resp, last, driver.Key{Allocation: one, Restarts: 9}),
		b.ReadRun(driver.Key{Allocation: one, Restarts: 9}, resp.Add)); err != nil ||
		got.String() != "run 2\nrun 3\n" {
		t.Errorf("the saved output without the last run is %q, %v", got.String(), err)
	}
	if err := b.ReadRun(last, resp.Add); err != nil || !strings.HasSuffix(got.String(), "run 3\nrun 4\n") {
		t.Errorf("the saved output with the last run is %q, %v", got.String(), err)
	}
	got.Reset()
	if err := b.WriteKept(one, "kept", NewResponse(&got, api.LogRequest{Tail: -1})); err != nil ||
		got.String() != "part 1\npart 3\npart 4\n" {
		t.Errorf("the saved output of a part is %q, %v, want the last three runs", got.String(), err)
	}
	if ids, err := b.Allocations(); err != nil || len(ids) != 1 || ids[0] != one {
		t.Errorf("the archive lists %v, %v, want %v", ids, err, one)
	}
	if _, err := os.Lstat(filepath.Join(dir, fmt.Sprintf("%x", uint64(gone)))); !os.IsNotExist(err) {
		t.Errorf("the link of a removed allocation still exists: %v", err)
	}
}

// A follower that reaches a run after it was removed sees gaps for deleted runs and for the deleted start of a run.
func TestGapsInSavedOutput(t *testing.T) {
	a, err := OpenArchive(t.TempDir())
	err = errors.Join(err, a.Register(1, t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	for run, text := range []string{"a\n", "b\n", "c\n", "d1\nd2\n", "e\n"} {
		tail := LastBytes(1)
		for line := range strings.Lines(text) {
			tail.Add(Record{Stream: Stdout, Text: []byte(line)})
		}
		if err := a.Keep(driver.Key{Allocation: 1, Restarts: uint32(run)}, tail); err != nil {
			t.Fatal(err)
		}
	}
	for runs, want := range map[api.LogRuns]string{
		{Before: 5}:                         "c\n" + api.LogGap + "d2\ne\n",
		{From: 1, Before: 3, Resumed: true}: api.LogGap + "c\n",
		{From: 2, Before: 5, Resumed: true}: "c\n" + api.LogGap + "d2\ne\n",
	} {
		var got strings.Builder
		err := a.WriteKept(1, "", NewResponse(&got, api.LogRequest{Tail: -1, Runs: &runs}))
		if err != nil || got.String() != want {
			t.Errorf("runs %+v: %q, %v, want %q", runs, &got, err, want)
		}
	}
}

func TestCutIsReportedIfTheRequestReachesIt(t *testing.T) {
	a, err := OpenArchive(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	tail := LastBytes(4)
	for n := range int64(4) {
		tail.Add(Record{Stream: Stdout, At: time.Unix(n, 0), Text: fmt.Appendf(nil, "%d\n", n)})
	}
	if err := errors.Join(a.Register(1, t.TempDir()), a.Keep(driver.Key{Allocation: 1}, tail)); err != nil {
		t.Fatal(err)
	}
	for request, want := range map[api.LogRequest]string{
		{Tail: 0}:                          "",
		{Tail: 2}:                          "2\n3\n",
		{Tail: 3}:                          api.LogGap + "2\n3\n",
		{Tail: -1}:                         api.LogGap + "2\n3\n",
		{Tail: -1, Since: time.Unix(1, 0)}: api.LogGap + "2\n3\n",
		{Tail: -1, Since: time.Unix(2, 0)}: "2\n3\n",
	} {
		var got strings.Builder
		resp := NewResponse(&got, request)
		if err := errors.Join(a.WriteKept(1, "", resp), resp.EndHistory()); err != nil || got.String() != want {
			t.Errorf("request %+v: %q, %v, want %q", request, &got, err, want)
		}
	}
}
