package logship

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/client/driver/transcript"
)

// limit answers with status 429 if a batch matches.
func limit(matches func([]line) bool) func([]line) error {
	return func(lines []line) error {
		if !matches(lines) {
			return nil
		}
		response := &http.Response{StatusCode: http.StatusTooManyRequests, Status: "429 Too Many Requests"}
		return (&httpReceiver{format: lokiFormat()}).outcome(response, nil, len(lines), nil)
	}
}

func hasJob(job string) func([]line) bool {
	return func(lines []line) bool {
		return slices.ContainsFunc(lines, func(l line) bool { return l.labels.Job == job })
	}
}

// shipJobs is like ship, but each program belongs to its own job: job0, job1 and so on.
func (b *inbox) shipJobs(t *testing.T, positions string, programs ...*program) *Shipper {
	s := b.ship(t, positions)
	for i, p := range programs {
		s.Track(api.ID(i+1), 1, p, Labels{Namespace: "shop", Job: fmt.Sprint("job", i), Slot: uint32(i)})
	}
	return s
}

func TestRateLimitDelaysOnlyItsJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		noisy, quiet, b := newProgram(t), newProgram(t), &inbox{refuse: limit(hasJob("job0"))}
		s := b.shipJobs(t, "", noisy, quiet)
		quiet.print(transcript.Stdout, "in the same batch\n")
		many := noisy.flood(200)
		time.Sleep(time.Hour)
		quiet.print(transcript.Stdout, "later\n")
		time.Sleep(batchDelay)
		b.want(t, 0)
		b.want(t, 1, "in the same batch", "later")
		const want = `job "job0" in namespace "shop" is rate-limited: 429 Too Many Requests`
		if f := s.Facts(); f.Error != want || f.FailingFor < time.Hour {
			t.Errorf("facts while the job is rate-limited: %+v", f)
		}

		b.setRefuse(nil)
		time.Sleep(time.Minute)
		b.want(t, 0, many...)
		b.wantLoggedOnce(t, "failed to ship logs", "has resumed")
		if f := s.Facts(); f.Error != "" || f.Gaps != 0 {
			t.Errorf("facts afterward: %+v", f)
		}
	})
}

func TestRateLimitedLinesSurviveRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		positions := filepath.Join(t.TempDir(), "positions")
		limited, other, b := newProgram(t), newProgram(t), &inbox{refuse: limit(hasJob("job0"))}
		s := b.shipJobs(t, positions, limited, other)
		limited.print(transcript.Stdout, "a\n")
		other.print(transcript.Stdout, "b\n")
		time.Sleep(time.Minute)
		s.Stop()

		b = &inbox{}
		b.shipJobs(t, positions, limited, other)
		time.Sleep(time.Minute)
		b.want(t, 0, "a")
		b.want(t, 1)
	})
}

// Loki answers 429 rather than 413 if a batch exceeds its burst size, no matter how long the sender has waited.
func TestBatchExceedsBurstSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, b := newProgram(t), &inbox{refuse: limit(func(lines []line) bool { return len(lines) > 20 })}
		b.shipJobs(t, "", p)
		lines := p.flood(150)
		time.Sleep(10 * time.Minute)
		b.want(t, 0, lines...)
	})
}

func TestRateLimitedLinesUseBoundedMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := map[string]bool{}
		b := &inbox{refuse: limit(func(lines []line) bool {
			for _, l := range lines {
				read[l.labels.Job] = true
			}
			return true
		})}
		var programs []*program
		for range maxBacklogBytes/batchBytes + 2 {
			programs = append(programs, newProgram(t))
		}
		b.shipJobs(t, "", programs...)
		var lines []string
		for _, p := range programs {
			lines = p.flood(150)
			time.Sleep(time.Minute)
		}
		b.setRefuse(nil)
		if len(read) > maxBacklogBytes/batchBytes {
			t.Errorf("the sender holds a full batch for each of %d jobs", len(read))
		}
		time.Sleep(time.Minute)
		for slot := range programs {
			b.want(t, uint32(slot), lines...)
		}
	})
}

func TestRateLimitEndsWhenTargetChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, b, next := newProgram(t), &inbox{refuse: limit(hasJob("job0"))}, &inbox{}
		s := b.shipJobs(t, "", p)
		p.print(transcript.Stdout, "one\n")
		time.Sleep(time.Minute)
		s.SetTarget(next.target())
		next.want(t, 0, "one")
	})
}

func TestRateLimitedNamespaceDoesNotStopOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		noisy, quiet := newProgram(t), newProgram(t)
		noisy.flood(90)
		b := &inbox{refuse: limit(func(lines []line) bool {
			return slices.ContainsFunc(lines, func(l line) bool { return l.labels.Namespace == "blog" })
		})}
		s := b.shipJobs(t, "", quiet)
		for i := range 25 {
			s.Track(api.ID(i+2), 1, noisy, Labels{Namespace: "blog", Job: fmt.Sprint("job", i), Slot: 1})
			time.Sleep(2 * batchDelay)
		}
		quiet.print(transcript.Stdout, "hello\n")
		time.Sleep(2 * batchDelay)
		b.want(t, 0, "hello")
	})
}
