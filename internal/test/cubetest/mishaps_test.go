package cubetest

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent/server/network/certificates/certtest"
	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// mishap is something that goes wrong at night.
type mishap struct {
	title       string
	stage       func(*testing.T, func(*scene)) // provides a healthy cluster
	cause, mend func(*scene)
	kind, name  string        // of the problem
	announcedIn time.Duration // zero if Cube can't send a message
}

// scene is a cluster with the webhook "ops".
type scene struct {
	*operator
	chat *chatServer
	site *site // only set by siteStage
}

func mishaps() []mishap {
	const second = time.Second
	const cron = "type = \"batch\"\nperiodic { crons = [\"* * * * *\"] }"
	submit := func(lines ...string) func(*scene) {
		return func(s *scene) { s.Submit(fakeTask("app", lines...)) }
	}
	return []mishap{
		{title: "crash loop", stage: plainStage(1, 1), kind: api.KindCrashing, name: "app", announcedIn: 10 * second,
			cause: submit(crashLoops), mend: submit()},
		{title: "out of memory", stage: plainStage(1, 1), kind: api.KindOutOfMemory, name: "app",
			announcedIn: 10 * second, cause: submit("config {\n run_for = \"1s\"\n oom = true\n}"), mend: submit()},
		{title: "server errors", stage: siteStage, kind: api.KindRouteFailing, name: "web", announcedIn: 22 * second,
			cause: func(s *scene) { s.site.errors[1].Store(100) },
			mend:  func(s *scene) { s.site.errors[1].Store(0) }},
		{title: "not placed", stage: plainStage(1, 1), kind: api.KindNotPlaced, name: "app", announcedIn: 40 * second,
			cause: submit("resources { memory = 4000000 }"), mend: submit()},
		{title: "disk almost full", stage: plainStage(1, 1), kind: api.KindDiskLow, name: "n1",
			announcedIn: time.Minute,
			cause:       func(s *scene) { s.Clients[0].Disk.Fill(98) },
			mend:        func(s *scene) { s.Clients[0].Disk.Fill(50) }},
		{title: "backup fails", stage: databaseStage(`continuous = "postgres"`, "", `"1m"`, `"3m"`),
			kind: api.KindBackupFailed, name: "db-data_db", announcedIn: 3 * time.Minute,
			cause: func(s *scene) { s.Servers[0].check(os.Symlink("nowhere", s.unreadableFile())) },
			mend: func(s *scene) {
				s.Servers[0].check(os.Remove(s.unreadableFile()))
				s.succeeds("volume backup now db-data_db")
			}},
		{title: "continuous backup is behind", stage: databaseStage(`"1m"`, `"1h"`),
			kind: api.KindBackupBehind, name: "db-data_db", announcedIn: 65 * second,
			cause: func(s *scene) { s.Servers[0].check(os.Rename(s.store(), s.store()+".away")) },
			mend:  func(s *scene) { s.Servers[0].check(os.Rename(s.store()+".away", s.store())) }},
		{title: "certificate expires", stage: siteStage, kind: api.KindCertificate, name: "web.example.com",
			announcedIn: 40 * second, cause: (*scene).outliveCertificate,
			mend: func(s *scene) { s.setCertificate(90 * 24 * time.Hour) }},
		{title: "node down", stage: plainStage(1, 2), kind: api.KindNodeDown, name: "n1", announcedIn: 6 * second,
			cause: func(s *scene) { s.Clients[0].powerOff() },
			mend:  func(s *scene) { s.Clients[0].powerOn() }},
		{title: "server down", stage: plainStage(3, 1), kind: api.KindServerDown, name: "s3", announcedIn: time.Minute,
			cause: func(s *scene) { s.Servers[2].Crash() },
			mend:  func(s *scene) { s.Servers[2].Return() }},
		{title: "no quorum", stage: plainStage(3, 1), kind: "no-leader",
			cause: func(s *scene) { s.Servers[1].Crash(); s.Servers[2].Crash() },
			mend:  func(s *scene) { s.Servers[1].Return(); s.Servers[2].Return() }},
		{title: "cron run fails", stage: plainStage(1, 1), kind: api.KindCrashing, name: "app",
			announcedIn: 70 * second, cause: submit(cron, crashLoops), mend: submit(cron, `config { run_for = "1s" }`)},
		{title: "stuck drain", stage: plainStage(1, 1), kind: api.KindDrainStuck, name: "n1",
			announcedIn: 2 * time.Minute,
			cause:       func(s *scene) { s.succeeds("node drain -detach n1") },
			mend:        func(s *scene) { s.succeeds("node drain -cancel n1") }},
	}
}

// TestMishaps checks that each mishap is the same one problem on every screen, that one message announces it in time,
// and that one more follows the repair.
func TestMishaps(t *testing.T) {
	tier.Slow(t)
	for _, m := range mishaps() {
		t.Run(m.title, func(t *testing.T) {
			m.stage(t, func(s *scene) {
				s.quiet = !*verbose
				s.screensShow("", "")
				if m.announcedIn == 0 {
					s.playOutage(m)
				} else {
					s.play(m)
				}
				s.screensShow("", "")
			})
		})
	}
}

// echoTime is how long a scene waits for a message too many. It covers a round of checks, and another cron run.
const echoTime = 90 * time.Second

func (s *scene) play(m mishap) {
	m.cause(s)
	began := time.Now()
	opened := s.hears("open")
	if took := opened.at.Sub(began); took > m.announcedIn {
		s.t.Errorf("the message came after %s, want at most %s", took, m.announcedIn)
	}
	if p := opened.Problems; len(p) != 1 || p[0].Kind != m.kind || !strings.HasPrefix(p[0].Name, m.name) {
		s.t.Errorf("the message is about %v, want %s %s", p, m.kind, m.name)
	}
	s.screensShow(m.kind, m.name)
	m.mend(s)
	if ended := s.hears("open", "resolved"); ended.Problems[0].ID != opened.Problems[0].ID {
		s.t.Errorf("%v has opened, but %v has ended", opened.Problems, ended.Problems)
	}
}

func (s *scene) playOutage(m mishap) {
	if s.chat.beatsIn(echoTime) == 0 {
		s.t.Error("a healthy cluster has no heartbeat")
	}
	m.cause(s)
	began := time.Now()
	if n := s.chat.beatsIn(3 * time.Minute); n > 0 {
		s.t.Errorf("got %d heartbeats without a quorum", n)
	}
	s.screensShow(m.kind, m.name)
	m.mend(s)
	lasted, beats := time.Since(began), len(s.chat.received("beat"))
	text := s.hears("resolved").Text
	_, length, _ := strings.Cut(text, "no leader for up to ")
	length, _, _ = strings.Cut(length, ",")
	if said, err := time.ParseDuration(length); err != nil || (said-lasted).Abs() > time.Minute {
		s.t.Errorf("after %s without a quorum, got %q", lasted, text)
	}
	if len(s.chat.received("beat")) == beats {
		s.t.Error("the heartbeat has not resumed")
	}
}

// hears waits until the messages about problems have these states, and no other follows. It returns the last one.
func (s *scene) hears(states ...string) chatMessage {
	s.t.Helper()
	holdsWithin(5*time.Minute, func() bool { return len(s.chat.aboutProblems()) >= len(states) })
	time.Sleep(echoTime)
	got := s.chat.aboutProblems()
	if !slices.EqualFunc(got, states, func(m chatMessage, state string) bool { return m.State == state }) {
		s.t.Fatalf("got the messages %q, want %q\n%s", got, states, s.cube("status").out)
	}
	return got[len(got)-1]
}

// screensShow checks that all screens show this problem and no other. Without a kind, they must show none.
func (s *scene) screensShow(kind, name string) {
	s.t.Helper()
	overview, _, err := s.Up().ClusterStatus(s.t.Context(), api.Query{Stale: kind == "no-leader"})
	s.Servers[0].check(err)
	var want, headlines []string
	if kind != "" {
		want = []string{kind + " " + name}
	}
	// The time of a run, or consequences, may follow the name.
	if got := outline(overview.Problems); !slices.EqualFunc(got, want, strings.HasPrefix) {
		s.t.Errorf("the overview has %q, want %q", got, want)
	}
	for _, p := range overview.Problems {
		headlines = append(headlines, p.Headline())
	}
	for screen, got := range map[string][]string{"cube status": s.printedProblems("status"),
		"cube cluster status": s.printedProblems("cluster status"), "the doctor": s.diagnosedProblems()} {
		if !slices.Equal(got, headlines) {
			s.t.Errorf("%s has %q, but the overview has %q", screen, got, headlines)
		}
	}
	if got := s.measuredProblems(); !slices.Equal(got, want) {
		s.t.Errorf("the metric has %q, want %q", got, want)
	}
}

var (
	printedHeadline = regexp.MustCompile(`(?m)^(\S.*?)(?: \(began .*\))?$`)
	problemSeries   = regexp.MustCompile(` cube_problems\{kind="(.*?)"(?:.*\bname="(.*?)")?`)
)

func (s *scene) printedProblems(command string) (headlines []string) {
	_, section, _ := strings.Cut(s.cube(command).out, "\nProblems\n")
	section, _, _ = strings.Cut(section, "\n\n")
	for _, m := range printedHeadline.FindAllStringSubmatch(section, -1) {
		headlines = append(headlines, m[1])
	}
	return headlines
}

// diagnosedProblems leaves out the doctor's advice, which is a warning from one of its own checks.
func (s *scene) diagnosedProblems() (headlines []string) {
	report, err := s.Up().Diagnose(s.t.Context(), api.DoctorRequest{})
	s.Servers[0].check(err)
	for _, f := range report.Findings {
		isListed := slices.Contains([]string{"server", "node", "job", "route", "volume"}, f.Kind)
		if isListed || f.Severity == api.SeverityError {
			for _, subject := range f.Subjects {
				headlines = append(headlines, api.Problem{Name: subject.Name, Summary: f.Summary}.Headline())
			}
		}
	}
	return headlines
}

func (s *scene) measuredProblems() (found []string) {
	for series, value := range s.scrape(s.Up()) {
		if m := problemSeries.FindStringSubmatch(series); m != nil {
			found = append(found, slices.Repeat([]string{m[1] + " " + m[2]}, int(value))...)
		} else if series == "s1 cube_server_leader_known" && value == 0 { // Only a leader exports cube_problems.
			found = append(found, "no-leader ")
		}
	}
	return found
}

// plainStage runs a service on n1.
func plainStage(servers, nodes int) func(*testing.T, func(*scene)) {
	return func(t *testing.T, play func(*scene)) {
		memnet.Bubble(t, func(t *testing.T) {
			c := New(t, servers, nodes)
			c.NodesReady(nodes, time.Minute)
			s := &scene{operator: &operator{Cluster: c}, chat: c.onCall()}
			c.Submit(fakeTask("web", tiny, onNode("n1")))
			time.Sleep(40 * time.Second)
			play(s)
		})
	}
}

func siteStage(t *testing.T, play func(*scene)) {
	withSite(t, 1, func(_ *testing.T, s *site) { play(&scene{&operator{Cluster: s.Cluster}, s.chat, s}) })
}

// databaseStage runs a PostgreSQL with backups. edits are pairs of an old and a new text in its file.
func databaseStage(edits ...string) func(*testing.T, func(*scene)) {
	return func(t *testing.T, play func(*scene)) {
		withOperator(t, 1, func(o *operator) {
			o.consents = true
			for _, other := range o.apps[1:] {
				o.must("stop " + other.job)
			}
			o.must(o.rewritten(o.apps[0], edits...))
			o.must("volume backup now db-data_db")
			play(&scene{operator: o, chat: o.pager.chat})
		}, variety{postgres: true}.apply, withPager)
	}
}

func (s *scene) succeeds(command string) {
	if got := s.cube(command); got.code != 0 {
		s.t.Fatalf("cube %s: %+v", command, got)
	}
}

// unreadableFile is in the database's volume. The twin of restic fails if it is a broken link.
func (s *scene) unreadableFile() string {
	db := s.programs.find(func(p *program) bool { return p.dataset.app == "db" })[0]
	return filepath.Join(db.dir.Name(), "unreadable")
}

// outliveCertificate returns when the site's certificate expires. That comes too soon for a warning.
func (s *scene) outliveCertificate() {
	s.site.leave()
	s.setCertificate(30 * time.Second)
	s.Submit(strings.Replace(routedTask("web", 1, ""), `"off"`, `"own"`, 1))
	time.Sleep(30 * time.Second)
}

func (s *scene) setCertificate(life time.Duration) {
	request := certtest.SelfSigned(s.t, life, "web.example.com")
	_, err := s.Up().SetCertificate(s.t.Context(), "own", request, api.WriteMeta{})
	s.Servers[0].check(err)
}

// holdsWithin is for long waits. Unlike Eventually, it asks seldom, and leaves the failure to its caller.
func holdsWithin(limit time.Duration, condition func() bool) bool {
	for end := time.Now().Add(limit); !condition(); time.Sleep(5 * time.Second) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
