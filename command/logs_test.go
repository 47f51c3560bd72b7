package command

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/api/logmerge"
	"cube/internal/lib/signal"
)

func TestLogs(t *testing.T) {
	withScenarios(t, 1, logsOfSeveralInstances, followEndsWithTheJob, sinceIncludesReplacedInstances,
		logsWithUnreachableNode, logsOfSeveralNames)
}

func logsOfSeveralInstances(u user) {
	u.runs(0, fakeTask("web", "count = 2", "config { lines = 3 }"))
	u.types(0, "logs", "web", "-tail", "2")
	u.shows("web[0] | out 3\n", "web[0] | err 3\n", "web[1] | out 3\n", "web[1] | err 3\n")
	u.neverShows("err 2")
	u.types(0, "logs", "web/web", "-instance", "1", "-tail", "1")
	u.showsOnly("web[1] | err 3\n")
	u.types(0, "logs", "-alloc", u.job("web").Allocations[0].ID[:8], "-stdout", "-tail", "2")
	u.showsOnly("out 2\nout 3\n")

	time.AfterFunc(time.Second, u.interrupt)
	u.types(0, "logs", "-f", "web")
	u.complainsOnly("")
}

// -tail does not apply to an instance that starts later, and slots that the job no longer has are left out.
func followEndsWithTheJob(u user) {
	u.runs(0, fakeTask("web", "count = 2", `kill_timeout = "3s"`,
		hclBlock("config", "lines = 2", "ignore_signal = true")))
	u.types(0, "task", "scale", "web", "1")
	first := u.job("web").Allocations[0].ID
	defer u.after(time.Second, func(other user) { other.types(0, "alloc", "stop", first) })()
	defer u.after(20*time.Second, func(other user) { other.types(0, "stop", "web") })()
	u.takes(23, 25, func() { u.types(0, "logs", "-f", "-stdout", "-tail=1", "web") })
	u.showsOnly("web[0] | out 2\nweb[0] | out 1\nweb[0] | out 2\n")
	second := u.job("web").Allocations[0].ID
	u.complainsOnly(fmt.Sprintf("web[0] (%.8s) has ended\nweb[0] (%.8s) has ended\n", first, second))
}

func sinceIncludesReplacedInstances(u user) {
	for n := range 3 { // A version starts about every 25 seconds.
		u.runs(0, fakeTask("web", fmt.Sprintf("config { lines = %d }", n+1)))
		u.idles(20 * time.Second)
	}
	const second, third = "web[0] | out 1\nweb[0] | out 2\n", "web[0] | out 1\nweb[0] | out 2\nweb[0] | out 3\n"
	u.types(0, "logs", "-stdout", "-since", "40s", "web")
	u.showsOnly(third)
	u.types(0, "logs", "-stdout", "-since", "65s", "web")
	u.showsOnly(second + third)
	u.types(0, "logs", "-stdout", "-since", "65s", "-until", "40s", "web")
	u.showsOnly(second)
	u.types(0, "logs", "-grep", "^out [23]", "-since", "2d", "-tail", "2", "web")
	u.showsOnly("web[0] | out 2\nweb[0] | out 3\n")
	u.complainsOnly("")
	u.types(0, "logs", "-grep", "err 3", "-json", "web")
	u.shows(`"Instance":"web[0]"`, `"Text":"err 3"}`)
	u.types(0, "logs", "-tail", "-1", "web")
	u.complainsOnly("Only a search has all lines of the containers that have ended. To search, run 'cube logs web -since 7d'\n")
	u.types(0, "logs", "-grep", "out 1|err 3", "-C", "1", "-tail", "2", "web")
	u.showsOnly("web[0] | out 1\nweb[0] | err 1\n--\nweb[0] | out 3\nweb[0] | err 3\n")
	u.types(1, "logs", "-C", "1", "web")
	u.types(1, "logs", "-grep", "(", "web")
	u.types(1, "logs", "-grep", "out", "web/db")
	u.types(1, "logs", "-f", "-until", "1h", "web")
	time.AfterFunc(time.Second, u.interrupt)
	u.types(0, "logs", "-f", "-grep", "err 3", "web")
	u.showsOnly("web[0] | err 3\n")
}

func logsWithUnreachableNode(u user) {
	u.runs(0, fakeTask("web", "count = 2", "config { lines = 1 }"))
	far := u.job("web").Allocations[1].ID
	u = u.through(failLogs(u.c.Up(), far, api.Errorf(api.CodeUnavailable, "its node does not answer")))
	u.types(1, "logs", "-stdout", "web")
	u.showsOnly("web[0] | out 1\n")
	u.complainsOnly(fmt.Sprintf("Error reading logs for web[1] (%.8s): its node does not answer\n", far))
	time.AfterFunc(10*time.Second, u.interrupt)
	u.types(0, "logs", "-stdout", "-f", "web")
	u.showsOnly("web[0] | out 1\n")
	if n := strings.Count(u.stderr.String(), "\n"); n != 1 {
		u.t.Errorf("following says %q", &u.stderr)
	}
}

func logsOfSeveralNames(u user) {
	lines := "config { lines = 1 }"
	u.runs(0, hclBlock(`job "shop"`, fakeTask("cart", lines), fakeTask("pay", lines)))
	u.runs(0, fakeTask("blog", lines))
	for _, flags := range []string{"", "-since 1h", "-grep out"} {
		u.types(0, strings.Fields("logs -stdout blog shop/pay "+flags)...)
		if got := strings.ReplaceAll(u.stdout.String(), " ", ""); got != "shop/pay[0]|out1\nblog[0]|out1\n" {
			u.t.Errorf("with %q: got\n%s", flags, &u.stdout)
		}
		u.types(0, strings.Fields("logs -stdout shop/pay shop blog shop/cart blog "+flags)...)
		if n := strings.Count(u.stdout.String(), "\n"); n != 3 {
			u.t.Errorf("with %q, names that overlap show %d lines:\n%s", flags, n, &u.stdout)
		}
	}
	u.types(0, "logs", "-grep", "out", "-tail", "1", "blog", "shop")
	u.showsOnly("blog[0] | out 1\n")
	u.refuses(1, map[string]string{"logs blog nope": `job "nope" not found`})

	defer u.after(time.Second, func(other user) { other.types(0, "stop", "blog") })()
	defer u.after(20*time.Second, func(other user) { other.types(0, "stop", "shop") })()
	u.takes(20, 22, func() { u.types(0, "logs", "-f", "blog", "shop/pay") })
	u.shows("blog[0] ", "shop/pay[0] ")
	u.neverShows("cart")
}

// slowLog is a log that takes its time, like a node that hangs until the caller gives up.
type slowLog struct {
	ctx   context.Context
	pause time.Duration // before each line
	lines []string
}

func (l *slowLog) Read(b []byte) (int, error) {
	if len(l.lines) == 0 {
		return 0, io.EOF
	}
	if !signal.Pause(l.ctx, l.pause) {
		return 0, l.ctx.Err()
	}
	n := copy(b, l.lines[0])
	l.lines = l.lines[1:]
	return n, nil
}

func TestLogsDoNotWaitForANodeThatHangs(t *testing.T) {
	const others, late = "web[0] | a\n", "web[1] | late\n"
	const gaveUp = "node n2 has sent no answer for 5s. To wait for it, add -f\n"
	for name, c := range map[string]struct {
		flags           string
		toOpen, perLine time.Duration
		code            int
		shows, says     string
		seconds         int
	}{
		"before it answers": {toOpen: time.Hour, code: 1, shows: others, says: gaveUp, seconds: 5},
		"within the log":    {perLine: time.Hour, code: 1, shows: others, says: gaveUp, seconds: 5},
		"slow is not dead": {toOpen: 4 * time.Second, perLine: 4 * time.Second, shows: others + late + late,
			seconds: 12},
		"following": {flags: "-f", toOpen: time.Minute, shows: others + late + late, seconds: 120,
			says: "web[1]: node n2 has sent no answer for 5s, still waiting\n"},
	} {
		t.Run(name, func(t *testing.T) {
			withSample(t, func(t *testing.T, s *sample, _ *terminal) {
				loggingWeb(s, loggedAt(1, "a"))
				far := s.place(s.jobs[0].Job, "web", 1, s.addNode("n2", nil), nowRunning)
				logs := func(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error) {
					if id != far {
						return s.Logs(ctx, id, r)
					}
					if !signal.Pause(ctx, c.toOpen) {
						return nil, ctx.Err()
					}
					lines := []string{loggedAt(2, "late"), loggedAt(3, "late")}
					return io.NopCloser(&slowLog{ctx, c.perLine, lines}), nil
				}
				p := newTerminal(t, onLogs{s, logs})
				time.AfterFunc(2*time.Minute, p.interrupt)
				time.AfterFunc(4*time.Second, func() { p.showsOnly(others) })
				begun := time.Now()
				p.cube(c.code, strings.Fields("logs web "+c.flags)...)
				p.showsOnly(c.shows)
				p.complains(c.says)
				if took := time.Since(begun); int(took.Seconds()) != c.seconds {
					t.Errorf("it took %s, want %d seconds", took, c.seconds)
				}
			})
		})
	}
}

// loggedAt returns a line with a timestamp, as a node sends it.
func loggedAt(second int64, text string) string {
	return string(api.AppendLogTime(nil, time.Unix(second, 0))) + text + "\n"
}

// loggingWeb adds a job with one running instance for each of the logs.
func loggingWeb(c *sample, logs ...string) {
	job, node := webJob(len(logs)), c.addNode("n1", nil)
	c.addJob(job, api.JobRunning, len(logs))
	for slot, text := range logs {
		c.stdout[c.place(job, "web", slot, node, nowRunning)] = text
	}
}

func TestLogsAreSortedByTime(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		never := string(api.AppendLogTime(nil, time.Time{}))
		loggingWeb(c, loggedAt(1, "a")+loggedAt(4, "d"), loggedAt(2, "b")+loggedAt(3, "c")+loggedAt(5, "e"),
			never+"some time\n"+never+"later\n")
		p.cube(0, "logs", "web")
		p.showsOnly("web[2] | some time\nweb[2] | later\nweb[0] | a\nweb[1] | b\nweb[1] | c\nweb[0] | d\nweb[1] | e\n")
		p.fresh()
		p.cube(0, "logs", "-timestamps", "web", "-instance", "0")
		p.showsOnly("web[0] | " + loggedAt(1, "a") + "web[0] | " + loggedAt(4, "d"))
	})
}

// Following survives the failure of the server that relays the logs, and stops when the instance is lost.
func TestFollowSurvivesInterruptions(t *testing.T) {
	for _, single := range []bool{false, true} {
		withSample(t, func(t *testing.T, c *sample, _ *terminal) {
			loggingWeb(c, "")
			c.jobs[0].Job.Stopped = true
			args, want := []string{"logs", "-f", "web"}, "web[0] | before\nweb[0] | meanwhile\n"
			// Each connection breaks after its text. Without a text, it is refused.
			connections := []string{loggedAt(1, "before"), "", "", loggedAt(1, "before") + loggedAt(2, "meanwhile"), ""}
			if single { // Without timestamps, the stream can't be resumed exactly.
				args, want = []string{"logs", "-f", "-alloc", c.allocs[0].ID}, "before\nafter\n"
				connections = []string{"before\n", "", "", "after\n", ""}
			}
			var last api.LogRequest
			lost := make(chan struct{})
			logs := onLogs{c, func(_ context.Context, _ string, r api.LogRequest) (io.ReadCloser, error) {
				text := connections[0]
				last = r
				connections = connections[1:]
				if len(connections) == 0 {
					synctest.Wait() // Nobody may be reading the sample.
					c.allocs[0].Phase = api.PhaseLost
					close(lost)
				}
				if text == "" {
					return nil, api.Errorf(api.CodeUnavailable, "no session with node n1")
				}
				return io.NopCloser(io.MultiReader(strings.NewReader(text), iotest.ErrReader(io.ErrUnexpectedEOF))), nil
			}}
			p := newTerminal(t, onJob{logs,
				func(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
					if q.Index > 0 {
						<-lost
					}
					return c.Job(ctx, name, api.Query{})
				}})
			p.cube(0, args...)
			p.showsOnly(want)
			p.complains("unexpected EOF", "run 'cube logs -alloc "+c.allocs[0].ID[:8]+"'")
			said := p.stderr.String()
			if strings.Count(said, "connection lost, retrying") != 2 || strings.Count(said, "\n") != 3 ||
				strings.Contains(said, "some lines will be missing") != single {
				t.Errorf("%v says:\n%s", args, said)
			}
			if (single && last.Tail != 0) || (!single && (last.Tail != -1 || last.Since.Unix() != 2)) {
				t.Errorf("%v resumed with %+v", args, last)
			}
		})
	}
}

func TestAllocLogsAreUnchanged(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		id := populated(c)
		c.stdout[id] = "\x1b[31mred\x1b[0m \x00 bytes\n"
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

func TestEndedStreamsDoNotCountTowardTheLimit(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		job, node := webJob(1), c.addNode("n1", nil)
		for i := range logmerge.MaxInstances + 1 {
			c.stdout[c.place(job, "web", 0, node, nowRunning)] = loggedAt(1, fmt.Sprint("run ", i))
		}
		nextRun := func(_ context.Context, _ string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
			time.Sleep(time.Second) // virtual time
			if q.Index > logmerge.MaxInstances {
				p.interrupt()
				return nil, api.ReadMeta{}, context.Canceled
			}
			status := &api.JobStatus{Job: job, Allocations: []*api.Allocation{c.allocs[q.Index]}}
			return status, api.ReadMeta{Index: q.Index + 1}, nil
		}
		p = newTerminal(t, onJob{c, nextRun})
		p.cube(0, "logs", "-f", "web")
		p.shows(fmt.Sprint("run ", logmerge.MaxInstances))
	})
}
