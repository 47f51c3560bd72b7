package command

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/api/logmerge"
)

func TestLogsMergeInstancesLineByLine(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		populated(c)
		c.logStdout(c.allocs[1].ID, "one", "two", "three")
		c.logStdout(c.allocs[2].ID, "panic: \x1b]0;title\x07no database")
		c.set(c.allocs[2].ID, func(a *api.Allocation) { a.StartedAt = time.Now() })
		p.cube(0, "logs", "web", "-tail", "2")
		want := "web[1] | panic: no database\nweb[0] | two\nweb[0] | three\nweb[1] | panic: \x1b]0;title\x07no " +
			"database\n"
		if got := p.stdout.String(); got != want {
			t.Errorf("into a pipe every byte goes as it is:\ngot  %q\nwant %q", got, want)
		}
		p.stdout = buffer{}
		p.columns, p.rows = 80, 24
		p.cube(0, "logs", "web", "-instance", "1")
		if got := colors.ReplaceAllString(p.stdout.String(), ""); !strings.Contains(got,
			`web[1] | panic: \x1b]0;title\ano database`) || strings.Contains(got, "web[0]") {
			t.Errorf("on a terminal control characters are shown, not obeyed: %q", got)
		}
	})
}

func TestFollowEndsWithTheJob(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		job := webJob(1)
		job.Version = 1
		c.do(func() { c.jobs["web"] = job })
		first := c.place(job, "web", 0, node, nil)
		done := make(chan struct{})
		go func() {
			defer close(done)
			p.cube(0, "logs", "-f", "web")
		}()
		c.phase(first, api.PhaseRunning, "")
		c.logStdout(first, "hello")
		synctest.Wait()
		c.phase(first, api.PhaseFailed, "")
		second := c.place(job, "web", 0, node, nil)
		c.phase(second, api.PhaseRunning, "")
		synctest.Wait()
		c.logStdout(second, "again")
		if _, err := c.StopJob(t.Context(), "web", api.StopRequest{}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		select {
		case <-done:
			t.Fatal("it ended while an instance was running")
		default:
		}
		c.phase(second, api.PhaseComplete, "")
		<-done
		if got, want := p.stdout.String(), "web[0] | hello\nweb[0] | again\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got, want := p.stderr.String(), fmt.Sprintf("web[0] (%.8s) has ended\nweb[0] (%.8s) has ended\n", first,
			second); got != want {
			t.Errorf("stderr is %q, want %q", got, want)
		}
	})
}

// Following survives the failure of the server that relays the logs, and stops when the instance is lost.
func TestFollowSurvivesInterruptions(t *testing.T) {
	for _, command := range []string{"task logs -f web", "alloc logs -f %s"} {
		bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
			job := webJob(1)
			job.Version = 1
			c.do(func() { c.jobs["web"] = job })
			id := c.place(job, "web", 0, c.addNode("n1", nil), nil)
			c.phase(id, api.PhaseRunning, "")
			c.logStdout(id, "before")
			done := make(chan struct{})
			go func() {
				defer close(done)
				p.cube(0, strings.Fields(strings.ReplaceAll(command, "%s", id))...)
			}()
			synctest.Wait()
			down := true
			c.do(func() {
				c.fail = func(method string, _ api.Query) error {
					if down && method == "Logs" {
						return api.Errorf(api.CodeUnavailable, "no session with node n1")
					}
					return nil
				}
			})
			c.breakStreams()
			time.Sleep(time.Minute)
			c.logStdout(id, "meanwhile")
			c.do(func() { down = false })
			time.Sleep(time.Second)
			c.logStdout(id, "after")
			synctest.Wait()
			want, gap := "before\nmeanwhile\nafter\n", false
			if strings.HasPrefix(command, "alloc") { // the stream can't be resumed exactly without timestamps
				want, gap = "before\nafter\n", true
			}
			if got := strings.ReplaceAll(p.stdout.String(), "web[0] | ", ""); got != want {
				t.Errorf("%s shows %q, want %q", command, got, want)
			}
			if strings.Contains(p.stderr.String(), "some lines will be missing") != gap {
				t.Errorf("%s says %q", command, p.stderr.String())
			}
			p.complains("connection lost, retrying", "unexpected EOF")
			if n := strings.Count(p.stderr.String(), "\n"); n != 1 {
				t.Errorf("it is said %d times: %s", n, p.stderr.String())
			}
			c.breakStreams()
			time.Sleep(time.Second)
			synctest.Wait()
			if n := strings.Count(p.stderr.String(), "connection lost"); n != 2 {
				t.Errorf("of two times that it broke off %d are told: %s", n, p.stderr.String())
			}
			c.do(func() { down = true; c.jobs["web"].Stopped = true })
			c.set(id, func(a *api.Allocation) { a.Phase = api.PhaseLost })
			c.breakStreams()
			<-done
		})
	}
}

// For an instance that starts later, -tail does not apply.
func TestFollowShowsLaterInstancesFromTheirBeginning(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		job := webJob(1)
		job.Version = 1
		c.do(func() { c.jobs["web"] = job })
		first, gone := c.place(job, "web", 0, node, nil), c.place(job, "web", 1, node, nil)
		c.logStdout(gone, "of a slot that the job has no more")
		c.phase(gone, api.PhaseComplete, "stopped")
		c.phase(first, api.PhaseRunning, "")
		c.logStdout(first, "one", "two")
		time.AfterFunc(time.Minute, p.interrupt)
		c.scripts.Go(func() {
			time.Sleep(time.Second)
			c.phase(first, api.PhaseComplete, "stopped")
			second := c.place(job, "web", 0, node, nil)
			c.logStdout(second, "three", "four")
			c.phase(second, api.PhaseRunning, "")
		})
		p.cube(0, "logs", "-f", "-tail=1", "web")
		if got, want := p.stdout.String(), "web[0] | two\nweb[0] | three\nweb[0] | four\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestFollowEndsWithCtrlC(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		populated(c)
		time.AfterFunc(time.Minute, p.interrupt)
		p.cube(0, "logs", "-f", "web")
		if p.stderr.String() != "" {
			t.Errorf("stderr: %s", p.stderr.String())
		}
	})
}

func TestAllocLogsAreUnchanged(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		id := populated(c)
		c.logStdout(id, "\x1b[31mred\x1b[0m \x00 bytes")
		p.cube(0, "logs", "-alloc", id)
		if got, want := p.stdout.String(), "\x1b[31mred\x1b[0m \x00 bytes\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		p.stdout = buffer{}
		p.columns, p.rows = 80, 24
		p.cube(0, "logs", "-alloc", id)
		if got, want := p.stdout.String(), "\x1b[31mred\x1b[0m \\x00 bytes\x1b[0m\n"; got != want {
			t.Errorf("on a terminal got %q, want %q", got, want)
		}
	})
}

// TestLogsAreSortedByTime reads three instances. One node answers late, and the lines of one instance have no
// timestamps.
func TestLogsAreSortedByTime(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		job := webJob(3)
		job.Version = 1
		c.do(func() { c.jobs["web"] = job })
		node, begin := c.addNode("n1", nil), time.Now()
		for slot, seconds := range [][]int{{1, 4, 5}, {2, 3, 6}, {}} {
			id := c.place(job, "web", slot, node, nil)
			c.phase(id, api.PhaseRunning, "")
			for _, n := range seconds {
				c.logAt(begin.Add(time.Duration(n)*time.Second), id, fmt.Sprintf("at %d", n))
			}
			if len(seconds) == 0 {
				c.logAt(time.Time{}, id, "some time", "later")
			}
		}
		time.Sleep(time.Minute)
		p.cube(0, "logs", "web")
		want := "web[2] | some time\nweb[2] | later\nweb[0] | at 1\nweb[1] | at 2\nweb[1] | at 3\nweb[0] | at " +
			"4\nweb[0] | at 5\nweb[1] | at 6\n"
		if got := p.stdout.String(); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
		p.stdout = buffer{}
		p.cube(0, "logs", "-since", "56500ms", "-timestamps", "web/web", "-instance", "0")
		stamp := func(n int) string { return string(api.AppendLogTime(nil, begin.Add(time.Duration(n)*time.Second))) }
		if got, want := p.stdout.String(), "web[0] | "+stamp(4)+"at 4\nweb[0] | "+stamp(5)+"at 5\n"; got != want {
			t.Errorf("since four seconds: got %q, want %q", got, want)
		}
	})
}

// -since includes the logs of instances that were replaced after that time.
func TestSinceIncludesReplacedInstances(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		job := webJob(1)
		job.Version = 1
		c.do(func() { c.jobs["web"] = job })
		node := c.addNode("n1", nil)
		for n := range 3 {
			id := c.place(job, "web", 0, node, nil)
			c.phase(id, api.PhaseRunning, "")
			c.logStdout(id, fmt.Sprintf("this is number %d", n))
			time.Sleep(time.Minute)
			if n < 2 {
				c.set(id, func(a *api.Allocation) { a.Phase, a.FinishedAt = api.PhaseComplete, time.Now() })
			}
		}
		p.cube(0, "logs", "-since", "90s", "web")
		p.shows("web[0] | this is number 2\n")
		if strings.Contains(p.stdout.String(), "number 0") || strings.Contains(p.stdout.String(), "number 1") {
			t.Errorf("what is older is shown: %s", p.stdout.String())
		}
		p.stdout = buffer{}
		p.cube(0, "logs", "-since", "2m5s", "web")
		p.shows("web[0] | this is number 1\nweb[0] | this is number 2\n")
	})
}

func TestLogsWithUnreachableNode(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		job := webJob(2)
		job.Version = 1
		c.do(func() { c.jobs["web"] = job })
		near, far := c.place(job, "web", 0, c.addNode("n1", nil), nil),
			c.place(job, "web", 1, c.addNode("n2", nil), nil)
		for _, id := range []string{near, far} {
			c.phase(id, api.PhaseRunning, "")
			c.logStdout(id, "here I am")
		}
		c.do(func() { c.unreachable = map[string]bool{far: true} })
		p.cube(1, "logs", "web")
		if got, want := p.stdout.String(), "web[0] | here I am\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got, want := p.stderr.String(),
			fmt.Sprintf("Error reading logs for web[1] (%.8s): its node does not answer\n", far); got != want {
			t.Errorf("stderr is %q, want %q", got, want)
		}
		p.stdout, p.stderr = buffer{}, buffer{}
		time.AfterFunc(time.Minute, p.interrupt)
		p.cube(0, "logs", "-f", "web")
		if got, want := p.stdout.String(), "web[0] | here I am\n"; got != want {
			t.Errorf("following: got %q, want %q", got, want)
		}
		if n := strings.Count(p.stderr.String(), "\n"); n != 1 {
			t.Errorf("following says %q", p.stderr.String())
		}
	})
}

func TestSince(t *testing.T) {
	now := time.Date(2026, 11, 23, 10, 30, 0, 0, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"10m":                       "2026-11-23T10:20:00+01:00",
		"36h":                       "2026-11-21T22:30:00+01:00",
		"0s":                        "2026-11-23T10:30:00+01:00",
		"09:15":                     "2026-11-23T09:15:00+01:00",
		"09:15:30":                  "2026-11-23T09:15:30+01:00",
		"2026-11-22":                "2026-11-22T00:00:00+01:00",
		"2026-11-22 08:00":          "2026-11-22T08:00:00+01:00",
		"2026-11-22T08:00:01":       "2026-11-22T08:00:01+01:00",
		"2026-11-23T08:00:00Z":      "2026-11-23T08:00:00Z",
		"2026-11-23T08:00:00.5Z":    "2026-11-23T08:00:00.5Z",
		"2026-11-23T08:00:00+05:00": "2026-11-23T08:00:00+05:00",
		"-10m":                      "must not be negative",
		"11:00":                     "is in the future",
		"2027-01-01":                "is in the future",
		"yesterday":                 "invalid -since",
		"10":                        "invalid -since",
		"25:00":                     "invalid -since",
	} {
		at, err := parseSince(text, now)
		got := at.Format(time.RFC3339Nano)
		if err != nil {
			got = err.Error()
		}
		if got != want && (err == nil || !strings.Contains(got, want)) {
			t.Errorf("-since %s is %s, want %s", text, got, want)
		}
	}
}

func TestEndedStreamsDoNotCountTowardTheLimit(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		node := c.addNode("n1", nil)
		job := webJob(1)
		job.Version = 1
		c.do(func() { c.jobs["web"] = job })
		c.scripts.Go(func() {
			defer p.interrupt()
			for i := range logmerge.MaxInstances + 1 {
				id := c.place(job, "web", 0, node, nil)
				c.logStdout(id, fmt.Sprint("run ", i))
				c.phase(id, api.PhaseRunning, "")
				time.Sleep(time.Second) // virtual time
				c.phase(id, api.PhaseFailed, "")
			}
		})
		p.cube(0, "logs", "-f", "web")
		p.shows(fmt.Sprint("run ", logmerge.MaxInstances))
	})
}

type logsForbidden struct{ *fakeCluster }

func (logsForbidden) Logs(context.Context, string, api.LogRequest) (io.ReadCloser, error) {
	return nil, api.Errorf(api.CodeForbidden, "no role")
}

func TestFollowingForbiddenLogsFails(t *testing.T) {
	p := newTerminal(t, logsForbidden{execCluster(t)})
	p.cube(exitError, "task", "logs", "-f", "web")
	p.complains(`Error reading logs for "web": no role`)
}
