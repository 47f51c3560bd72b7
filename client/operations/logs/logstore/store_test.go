package logstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/api/logmerge"
	"cube/internal/protocol/rpc"
)

// container returns a log whose records are in the format of package transcript.
func container(job string, run int, records string) Container {
	stamp := "@" + api.FormatLogTime(time.Unix(int64(1000+run), 0)) + "\n"
	return Container{Source: Source{Job: job, Task: "main", ID: "id", Run: uint64(run), Created: 1},
		Records: func(context.Context) (io.ReadCloser, error) {
			return io.NopCloser(strings.NewReader(stamp + records)), nil
		}}
}

func add(t testing.TB, s *Store, c Container) {
	t.Helper()
	if err := s.Finish(t.Context(), c); err != nil {
		t.Fatal(err)
	}
}

func find(t testing.TB, s *Store, job string, q api.LogSearch, live ...Container) (lines []string, notices string) {
	t.Helper()
	entries, err := s.Search(t.Context(), rpc.LogSearch{Job: job, Created: 1, LogSearch: q}, live)
	if err != nil {
		t.Fatal(err)
	}
	for e := range entries {
		notices += e.Message
		if e.Notice == "" {
			lines = append(lines, e.Text)
		}
	}
	return lines, notices
}

func expect(t *testing.T, s *Store, job, want, notice string, live ...Container) {
	t.Helper()
	lines, notices := find(t, s, job, api.LogSearch{}, live...)
	if strings.Join(lines, ",") != want || !strings.Contains(notices, notice) || (notice == "" && notices != "") {
		t.Errorf("%s: got %.80q and %q, want %.80q and %q", job, lines, notices, want, notice)
	}
}

func TestFloodsOnlyHurtThemselves(t *testing.T) {
	dir, limits := t.TempDir(), Limits{Bytes: 10 * minCharge}
	s := New(dir, limits)
	add(t, s, container("shop:web", 0, "1 a\n"))
	add(t, s, container("shop:web", 1, "1 b\n"))
	add(t, s, container("nightly", 0, "1 c\n"))
	noise := make([]byte, 6000)
	for run := range 12 {
		var records string
		for range 8 {
			_, _ = rand.NewChaCha8([32]byte{byte(len(records))}).Read(noise)
			records += fmt.Sprintf("1 %x\n", noise)
		}
		add(t, s, container("flood", run, records))
		add(t, s, container(fmt.Sprint("many:job", run), run, "1 d\n"))
	}
	files, _ := filepath.Glob(dir + "/*/*.zst")
	var total int64
	for _, path := range files {
		info, _ := os.Stat(path)
		total += max(info.Size(), minCharge)
	}
	if total > limits.Bytes {
		t.Errorf("%d files take %d bytes", len(files), total)
	}
	s = New(dir, limits)
	expect(t, s, "shop:web", "a,b", "")
	expect(t, s, "nightly", "c", "")
	if _, notices := find(t, s, "flood", api.LogSearch{}); !strings.Contains(notices, "client.logs.max_size") {
		t.Errorf("notices: %q", notices)
	}
	if err := s.Free(limits.Bytes); err != nil {
		t.Fatal(err)
	}
	expect(t, s, "nightly", "", "the disk was almost full")
}

func TestEachLineIsFoundOnce(t *testing.T) {
	s := New(t.TempDir(), Limits{})
	old, running := container("web", 0, "1+inter\n2 error\n1 rupted\n"), container("web", 1, "1 new\n")
	expect(t, s, "web", "error,interrupted,new", "", running, old)
	add(t, s, old)
	add(t, s, old)
	removed := container("web", 0, "!\n1 only the tail\n")
	expect(t, s, "web", "error,interrupted,new", "", running, removed)
	if lines, _ := find(t, s, "web", api.LogSearch{Tail: 2}, running); fmt.Sprint(lines) != "[interrupted new]" {
		t.Errorf("tail: %q", lines)
	}
	piece := strings.Repeat("x", api.MaxSearchLine/16)
	add(t, s, container("long", 0, strings.Repeat("1+"+piece+"\n", 16)+"1 end\n"))
	expect(t, s, "long", strings.Repeat(piece, 16)+",end", "")
}

func TestSearchWaitsOnceForADriverThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t.TempDir(), Limits{})
		add(t, s, container("web", 1, "1 stored\n"))
		var live []Container
		for run := range 3 {
			c := container("web", 2+run, "")
			c.Records = func(ctx context.Context) (io.ReadCloser, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			live = append(live, c)
		}
		begun := time.Now()
		expect(t, s, "web", "stored", "no answer for 5s", live...)
		if took := time.Since(begun); took != logmerge.MaxSilence {
			t.Errorf("the search took %s", took)
		}
	})
}

func TestLossesAreReported(t *testing.T) {
	s := New(t.TempDir(), Limits{})
	add(t, s, container("rotated", 0, "!\n1 a\n"))
	expect(t, s, "rotated", "a", "lines before 1970-01-01T00:16:40Z may be missing")

	broken := container("broken", 0, "")
	broken.Records = func(context.Context) (io.ReadCloser, error) { return nil, errors.New("no engine") }
	expect(t, s, "broken", "", "no engine", broken)
	if s.Finish(t.Context(), broken) == nil {
		t.Error("the copy has succeeded")
	}
	expect(t, s, "broken", "", "could not be saved")

	cut := container("cut", 0, "1 a\n")
	add(t, s, cut)
	if err := os.Truncate(s.pathOf(s.filesAfter(&cut.Source, nil)[0]), headerBytes+20); err != nil {
		t.Fatal(err)
	}
	expect(t, s, "cut", "", "failed to read the log")
}

func TestPatternsMatchLikeRegexp(t *testing.T) {
	words := []string{"Error", "error", "ERR", "ok", "O\u212a", "Übel", "übel", "1970", "[a]", "{A}", "\xff", " ", ""}
	random := rand.New(rand.NewPCG(1, 2))
	s := New(t.TempDir(), Limits{})
	var all []string
	for run := range 20 {
		var records string
		for range 6 {
			all = append(all, words[random.IntN(len(words))]+words[random.IntN(len(words))])
			records += "1 " + all[len(all)-1] + "\n"
		}
		add(t, s, container("web", run, records))
	}
	for _, grep := range []string{"", "error", "(?i)error", "^ok", "(?i)ok$", "(?i)übel", "Übel|(?i:err)", "1970",
		`(?i)\[a`, "ok|", "(ok)?ERR", "(error|ok)+ ", `\n`, `\x{fffd}`, "^$", "E.*l", "(ok)*"} {
		re := regexp.MustCompile(grep)
		want := slices.DeleteFunc(slices.Clone(all), func(line string) bool { return !re.MatchString(line) })
		if got, _ := find(t, s, "web", api.LogSearch{Grep: grep}); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", grep, got, want)
		}
	}
}

// BenchmarkSearch compares the processor time for 1 GB of lines with that of zstd and grep, which must be installed.
func BenchmarkSearch(b *testing.B) {
	var records strings.Builder
	random := rand.New(rand.NewPCG(1, 2))
	for at := time.Now(); records.Len() < 20_200_000; at = at.Add(time.Duration(random.IntN(1e8))) {
		fmt.Fprintf(&records, "@%s\n1 level=info method=GET path=/orders/%d status=200 took=%dms request=%016x\n",
			api.FormatLogTime(at), random.IntN(1e5), random.IntN(500), random.Uint64())
	}
	s := New(b.TempDir(), Limits{})
	for run := range 50 {
		add(b, s, container("web", run, records.String()+"2 status=503 error: timeout, connection refused\n"))
	}
	spent := func(who int) float64 {
		var usage syscall.Rusage
		_ = syscall.Getrusage(who, &usage)
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
	}
	for _, grep := range []string{"connection refused", "(?i)timeout", "panic|refused", "status=5[0-9]+"} {
		b.Run(grep, func(b *testing.B) {
			ours, theirs := spent(syscall.RUSAGE_SELF), spent(syscall.RUSAGE_CHILDREN)
			for b.Loop() {
				lines, _ := find(b, s, "web", api.LogSearch{Grep: grep})
				out, err := exec.Command("sh", "-c", `zstd -dc "$0"/*.zst | LC_ALL=C grep -cE `+
					strings.Replace("'"+grep+"'", "'(?i)", "-i '", 1), s.dirOf("web")).CombinedOutput()
				if err != nil || string(out) != fmt.Sprintln(len(lines)) {
					b.Fatalf("found %d lines; grep says %s, %v", len(lines), out, err)
				}
			}
			b.ReportMetric((spent(syscall.RUSAGE_SELF)-ours)/float64(b.N), "cube-s")
			b.ReportMetric((spent(syscall.RUSAGE_CHILDREN)-theirs)/float64(b.N), "zstd+grep-s")
		})
	}
}
