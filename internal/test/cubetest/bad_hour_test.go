package cubetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/client/network/edge/table"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const badHourSite = "web.example.com"

// badHour plays overlapping faults and hasty fixes on a shop with a database, and compares the chat with what the
// visitors get.
type badHour struct {
	*Cluster
	chat   *chatServer
	random *rand.Rand
	off    *Agent // at most one machine is off, so that the servers keep their majority
	log    []string

	mu      sync.Mutex
	release int             // the latest submitted one
	broken  map[uint64]bool // the versions that answer with errors
	glitch  bool            // all versions do
	failing time.Time       // since when all visits have failed; zero if the latest one succeeded
}

func withBadHour(t *testing.T, seed uint64, play func(*badHour)) {
	memnet.Bubble(t, func(t *testing.T) {
		c, dir := newCluster(t), t.TempDir()
		for i := 1; i <= 3; i++ {
			a := c.agent(dir, fmt.Sprint("m", i), fmt.Sprint("10.0.0.", i))
			c.enableServer(a, 3)
			a.enableClient()
			c.Servers = append(c.Servers, a)
			c.Clients = append(c.Clients, a)
		}
		c.start()
		c.NodesReady(3, time.Minute)
		edge := c.makeEdge(c.Clients[0])
		c.NodesReady(3, time.Minute)
		h := &badHour{Cluster: c, random: rand.New(rand.NewPCG(seed, 0)), broken: map[uint64]bool{}}
		h.deploy("", "", false)
		time.Sleep(time.Minute)
		edge.visit("/", time.Second, h.answer)
		h.chat = c.startChat()
		c.Leader().Configure(api.Settings{Webhooks: []api.Webhook{{Name: "ops", URL: api.Credential(webhookURL("ops")),
			On: []api.NotifyEvent{api.NotifyProblem}}}})
		play(h)
	})
}

func (h *badHour) answer(b *table.Backend) api.RequestOutcome {
	h.mu.Lock()
	defer h.mu.Unlock()
	outcome := api.OutcomeServed
	if _, running := h.Clients[2].Engine.Count(); b == nil {
		outcome = api.OutcomeNoInstance
	} else if running == 0 || h.glitch || h.broken[b.Version()] {
		outcome = api.OutcomeError
	}
	if outcome == api.OutcomeServed {
		h.failing = time.Time{}
	} else if h.failing.IsZero() {
		h.failing = time.Now()
	}
	return outcome
}

func (h *badHour) deploy(web, worker string, broken bool) {
	h.release++
	h.Submit(fmt.Sprintf("job \"shop\" {\n%s\n%s%s}",
		routedTask("web", 2, fmt.Sprintf("%s\nenv = { V = \"%d\" }\ndepends_on \"db\" {}\n%s", tiny, h.release, web)),
		fakeTask("db", tiny, writesToVolume, onNode("m3")), fakeTask("worker", tiny, worker)))
	version := h.Leader().current.Load().Server().Replica.Snapshot().Job("shop").Version
	h.mu.Lock()
	defer h.mu.Unlock()
	h.broken[version] = broken
}

func (h *badHour) setGlitch(on bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.glitch = on
}

func (h *badHour) powerOn() {
	if h.off != nil {
		h.off.powerOn()
		h.off = nil
	}
}

func (h *badHour) step() {
	const hasty = "update { ignore_errors = true }"
	steps := []struct {
		name string
		do   func()
	}{
		{"a machine dies or returns", func() {
			if h.off != nil {
				h.powerOn()
				return
			}
			h.off = h.Clients[1+h.random.IntN(2)]
			h.off.powerOff()
		}},
		{"the machine returns", h.powerOn},
		{"the app crashes", func() { h.crashTask("shop", "web") }},
		{"the database crashes", func() { h.crashTask("shop", "db") }},
		{"errors begin", func() { h.setGlitch(true) }},
		{"errors end", func() { h.setGlitch(false) }},
		{"errors end", func() { h.setGlitch(false) }},
		{"a good release", func() { h.deploy(hasty, "", false) }},
		{"a good release", func() { h.deploy(hasty, "", false) }},
		{"a release with errors", func() { h.deploy(hasty, "", true) }},
		{"a release that crashes", func() { h.deploy(crashLoops+"\nupdate { order = \"stop-first\" }", "", false) }},
		{"a release whose worker crashes", func() { h.deploy(hasty, crashLoops, false) }},
	}
	s := steps[h.random.IntN(len(steps))]
	h.log = append(h.log, time.Now().Format(time.TimeOnly)+" * "+s.name)
	s.do()
}

// lastWord returns the latest message whose first line names the site.
func (h *badHour) lastWord() (last chatMessage) {
	for _, m := range h.chat.received("ops") {
		if first, _, _ := strings.Cut(m.Text, "\n"); strings.Contains(first, badHourSite) {
			last = m
		}
	}
	return last
}

// watch lets time pass. Meanwhile, an outage of over a minute must be the chat's last word on the site.
func (h *badHour) watch(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Second) {
		h.mu.Lock()
		failing := h.failing
		h.mu.Unlock()
		last := h.lastWord()
		isAlarm := strings.Contains(last.Text, ": Requests to") && !strings.HasPrefix(last.Text, "Resolved")
		if !failing.IsZero() && time.Since(failing) > time.Minute && !isAlarm {
			h.fail("the site has been down since %s, but no message says so", failing.Format(time.TimeOnly))
		}
	}
}

// mend repairs everything. Then each message must end, and the chat must know that the site is back.
func (h *badHour) mend() {
	h.log = append(h.log, time.Now().Format(time.TimeOnly)+" * all is mended")
	h.powerOn()
	h.setGlitch(false)
	h.deploy("update { ignore_errors = true }", "", false)
	h.watch(25 * time.Minute)
	open := map[string]bool{}
	for _, m := range h.chat.received("ops") {
		for _, p := range m.Problems {
			open[p.ID] = m.State == "open"
		}
		if lines := strings.Count(m.Text, "\n") + 1; lines > 5 && len(m.Problems) == 1 {
			h.fail("a message has %d lines: %s", lines, m)
		}
	}
	for id, isOpen := range open {
		if isOpen {
			h.fail("%s has not ended", id)
		}
	}
	if last := h.lastWord(); last.Text != "" && !strings.Contains(last.Text, "is back") {
		h.fail("the last word on the site is: %s", last)
	}
	if *verbose {
		h.t.Log(h.story())
	}
}

func (h *badHour) story() string {
	lines := slices.Clone(h.log)
	for _, m := range h.chat.received("ops") {
		lines = append(lines, strings.ReplaceAll(m.String(), "\n", "\n             "))
	}
	slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(a[:8], b[:8]) })
	return strings.Join(lines, "\n")
}

func (h *badHour) fail(format string, args ...any) {
	h.t.Fatalf("at %s, %s\n%s", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...), h.story())
}

func (h *badHour) play(length time.Duration) {
	for end := time.Now().Add(length); time.Now().Before(end); {
		h.step()
		h.watch(time.Duration(10+h.random.IntN(200)) * time.Second)
	}
	h.mend()
}

func TestFlappingSiteSendsAFewMessages(t *testing.T) {
	tier.Slow(t)
	withBadHour(t, 1, func(h *badHour) {
		for range 10 {
			h.setGlitch(true)
			h.watch(40 * time.Second)
			h.setGlitch(false)
			h.watch(time.Minute)
		}
		if got := len(h.chat.received("ops")); got == 0 || got > 5 {
			h.fail("ten outages have sent %d messages", got)
		}

		// While the messages are held back, a new version is news.
		before := len(h.chat.received("ops"))
		h.deploy("update { ignore_errors = true }", "", true)
		h.watch(90 * time.Second)
		if last := h.lastWord(); len(h.chat.received("ops")) == before || last.State != "open" {
			h.fail("nothing tells of the new version")
		}
	})
}

func TestEndOfACrashIsNotTheEndOfAnOlderOutage(t *testing.T) {
	withBadHour(t, 1, func(h *badHour) {
		h.setGlitch(true)
		h.watch(time.Minute)
		h.crashTask("shop", "web")
		h.watch(3 * time.Minute)
		if last := h.lastWord(); !strings.Contains(last.Text, "still fail") {
			h.fail("the last word on the site is: %s", last)
		}
	})
}

func TestChatHearsThatTheSiteIsBackWithoutTheMachine(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 3)
		c.makeEdge(c.Clients[0])
		c.NodesReady(3, time.Minute)
		c.Submit(routedTask("web", 1, onNode("n2")))
		time.Sleep(time.Minute)
		chat := c.onCall()
		c.Clients[1].powerOff()
		const down = "Error: Requests to web.example.com are failing: visitors get error 503\nCause: n2: Node is down"
		chat.accepts("ops", time.Minute, down)
		c.Submit(routedTask("web", 1, onNode("n3")))
		chat.accepts("ops", time.Minute, down, "Update: web.example.com is back\nStill open: n2: Node is down")
	})
}

func TestFailureEndsAtAnEdgeWithoutVisitors(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 2)
		quiet, busy := c.makeEdge(c.Clients[0]), c.makeEdge(c.Clients[1])
		c.NodesReady(2, time.Minute)
		c.Submit(routedTask("web", 1, ""))
		time.Sleep(time.Minute)
		mended := time.Now().Add(time.Minute)
		answer := func(*table.Backend) api.RequestOutcome {
			if time.Now().Before(mended) {
				return api.OutcomeError
			}
			return api.OutcomeServed
		}
		leave := quiet.visit("/", time.Second, answer)
		busy.visit("/", time.Second, answer)
		time.Sleep(55 * time.Second)
		leave()
		c.listsProblems(0, "route-failing web")
		time.Sleep(time.Until(mended.Add(time.Minute)))
		c.listsProblems(0)
	})
}
