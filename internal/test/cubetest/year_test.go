//go:build long

package cubetest

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client"
	"cube/client/network/edge/table"
	"cube/fsm"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/cost"
	"cube/internal/test/memnet"
)

var (
	yearDays   = flag.Int("days", 365, "the days in TestYear that end with a power cut; at least 30")
	uptimeDays = flag.Int("uptime-days", 18, "the days after those on which the server stays on; 0, or at least 9")
)

const (
	fullDay = 24 * time.Hour
	// restores are only part of the first days' work, because Cube keeps the backups from before a restore for good.
	restores = 2
)

// TestYear gives two machines a year of deployments, cron runs, previews, backups, renewals and reboots, and checks
// that all that they use levels off.
//
// A year of heartbeats would take hours to simulate, so the machines are off between one day's work and the next. That
// hides leaks of memory. The work therefore goes on for some more weeks, in which the server's machine stays on.
func TestYear(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // A second thread would mostly spin.
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	memnet.Bubble(t, func(t *testing.T) {
		y := newYear(t)
		var series cost.Series
		for range *yearDays {
			y.work()
			series = append(series, y.usage())
			y.night(y.Clients...)
		}
		series.Check(t, "with power cuts", yearLevel())

		runtime.MemProfileRate = heapSampling
		y.main.powerOff() // The profile must see all that the agent allocates.
		y.main.powerOn()
		series = nil
		for day := range *uptimeDays {
			if day > 0 {
				y.night(y.Clients[1])
			}
			y.work()
			used := y.usage()
			addHeap(used)
			series = append(series, used)
		}
		if *uptimeDays > 0 {
			series.Check(t, "without a restart", yearLevel())
		}
		y.checkWork()
	})
}

// year is the cluster of TestYear.
type year struct {
	imageCluster
	main  *Agent // the server, which is also a node and the edge
	edge  *nodeTable
	store string
	day   int
	seen  map[string]map[string]bool // what the cluster has done by itself, by the kind of work
}

func newYear(t *testing.T) *year {
	c := newCluster(t)
	c.quiet = !*verbose
	for i := 1; i <= 2; i++ {
		a := c.agent(c.dir, fmt.Sprint("b", i), IP(i))
		a.enableClient()
		customize := a.cfg.Client.Customize
		a.cfg.Client.Customize = func(cfg *client.Config) {
			customize(cfg)
			cfg.Restic = resticTwin{}
		}
		c.Clients = append(c.Clients, a)
	}
	y := &year{imageCluster: imageCluster{Cluster: c}, main: c.Clients[0], store: t.TempDir(),
		seen: map[string]map[string]bool{}}
	c.Servers = []*Agent{y.main}
	c.enableServer(y.main, 1)
	y.main.cfg.Server.AfterApply = nil    // It would check the whole log again after each reboot.
	y.main.cfg.Server.RaftMultiplier = 10 // Fewer timers make the nights cheaper.
	y.main.cfg.Server.Faults.Restic = resticTwin{}
	y.main.cfg.Server.Faults.DialACME = func(ctx context.Context, _, addr string) (net.Conn, error) {
		return y.main.cfg.Network.Dial(ctx, addr)
	}
	c.start()
	c.NodesReady(2, time.Minute)
	y.edge = c.makeEdge(y.main)
	c.Leader().Configure(api.Settings{ACME: c.startAuthority(),
		Backups: []api.BackupStore{{To: y.store, Every: "12h", Keep: new(3)}}})
	c.NodesReady(2, time.Minute)
	y.cube("node edge -allow b1")
	y.cube("namespace set review -previews 10 -preview-domain pr.example.com")
	c.Submit(fakeTask("report", `type = "batch"`, `periodic { crons = ["1-3 */2 * * *"] }`,
		`config { run_for = "5s" }`))
	c.Submit(fakeTask("db", dataVolume("db")))
	return y
}

// dataVolume is on the machine that stays on.
func dataVolume(name string) string {
	return fmt.Sprintf(`
		constraint {
			attribute = "node.name"
			value     = "b1"
		}
		volume %q {
			destination = "/data"
			backup {
				keep  = 4
				pause = false
			}
		}`, name)
}

func (y *year) state() *fsm.Snapshot { return y.main.current.Load().Server().Replica.Snapshot() }

// cube runs a command that must succeed.
func (y *year) cube(format string, args ...any) string {
	y.t.Helper()
	line := fmt.Sprintf(format, args...)
	s := (&operator{Cluster: y.Cluster}).cube(line)
	if s.code != 0 {
		y.t.Fatalf("day %d: cube %s:\n%s%s", y.day, line, s.out, s.err)
	}
	return s.out
}

// work does one day's work, and gives the cluster time for its own.
func (y *year) work() {
	y.day++
	y.NodesReady(2, 2*time.Minute)
	y.Runs("db", 1, 2*time.Minute)
	rows := filepath.Join(y.main.DataDir(), "client/volumes/db_db", rowsFile)
	y.main.check(os.WriteFile(rows, fmt.Append(nil, y.day), 0o600))
	leave := y.edge.visit("/", 5*time.Second, func(b *table.Backend) api.RequestOutcome {
		if b == nil {
			return api.OutcomeNoInstance
		}
		return api.OutcomeServed
	})
	y.deploy(api.DefaultNamespace, "", "count = 2")
	y.deploy("review", fmt.Sprint(y.day), dataVolume("uploads")) // This one expires.
	y.deploy("review", fmt.Sprint("merged", y.day), dataVolume("uploads"))
	y.cube("namespace delete review--merged%d", y.day)
	y.cube("token create ci%d -role ci -for 1h", y.day)
	y.cube("status")
	y.cube("volume backup now db_db")
	if y.day <= restores {
		y.cube("volume restore db_db latest -accept-loss db_db")
	}
	leave()
	time.Sleep(time.Until(time.Now().Truncate(fullDay).Add(6 * time.Minute)))
	y.observe()
}

// deploy pushes a new image, and waits until it has been rolled out.
func (y *year) deploy(namespace, preview, more string) {
	image := archivetest.New(y.t, "base", fmt.Sprint("day ", y.day, preview))
	y.expect(y.push(namespace, "", image), "")
	s := imageTask(namespace, "build {}\nport \"http\" { at = 80 }\nroute \"web.example.com\" {}\n"+more)
	job := "web"
	if preview != "" {
		s.Namespace += "--" + preview
		job = s.Namespace + ":web"
	}
	s.Built = []api.BuiltImage{{Job: job, Task: "web", Digest: image.Digest()}}
	y.expect(y.submit(s), "")
	y.Eventually(fmt.Sprintf("day %d: %s is deployed", y.day, job), 5*time.Minute, func(ctx context.Context) error {
		time.Sleep(5 * time.Second) // Frequent questions would take most of the test's time.
		status, _, err := y.Up().Job(ctx, job, api.Query{})
		if err != nil {
			return err
		}
		d := status.Deployment
		if d == nil || d.Version != status.Job.Version || d.Status != api.DeploymentSuccessful {
			return fmt.Errorf("got %+v", d)
		}
		y.saw("deployments", fmt.Sprint(job, status.Job.Version))
		return nil
	})
}

func (y *year) saw(work string, id any) {
	if y.seen[work] == nil {
		y.seen[work] = map[string]bool{}
	}
	y.seen[work][fmt.Sprint(id)] = true
}

// observe notes the results of the work that nobody has asked for today.
func (y *year) observe() {
	state := y.state()
	for _, err := range fsm.Check(state) {
		y.t.Fatalf("day %d: %v", y.day, err)
	}
	site := state.ACMEHost("web.example.com")
	if site.Current == nil || site.Current.NotAfter.Before(time.Now().Add(fullDay)) {
		y.t.Fatalf("day %d: the site has no certificate for tomorrow:\n%s", y.day, y.cube("route web.example.com"))
	}
	y.saw("certificates of the site", site.Current.NotAfter)
	y.saw("certificates of a node", y.Clients[1].credentials().Self().Expires)
	if old := y.day - 4; old > 0 && state.Preview(fmt.Sprint("review--", old)) == nil {
		y.saw("expired previews", old)
	}
	runs, _, err := y.Up().ListJobs(y.t.Context(), api.Query{Prefix: "report"})
	y.main.check(err)
	for _, run := range runs {
		if run.Status == api.JobComplete {
			y.saw("cron runs", run.Name)
		}
	}
	for id := range strings.FieldsSeq(y.cube("volume backup list db_db -t {{range.Backups}}{{.ID|println}}{{end}}")) {
		y.saw("backups of the volume", id)
	}
	trash, err := filepath.Glob(y.main.DataDir() + "/client/volumes/.trash/*")
	y.main.check(err)
	if len(trash) > 0 {
		y.saw("days with trash", y.day)
	} else {
		y.saw("days without trash", y.day)
	}
	backups, err := filepath.Glob(y.store + "/*.state")
	y.main.check(err)
	for _, name := range backups {
		y.saw("backups of the cluster", name)
	}
}

// night cuts the power of some machines until the next day.
func (y *year) night(off ...*Agent) {
	for _, a := range off {
		a.powerOff()
	}
	time.Sleep(time.Until(time.Now().Truncate(fullDay).Add(fullDay)))
	for _, a := range y.Clients {
		a.log.mu.Lock()
		a.log.b.Reset()
		a.log.mu.Unlock()
	}
	for _, a := range off {
		a.powerOn()
	}
}

func (y *year) checkWork() {
	for work, want := range map[string]int{
		"deployments":              3 * y.day,
		"days with trash":          5,
		"days without trash":       y.day - restores - 6,
		"cron runs":                2 * y.day,
		"expired previews":         y.day - 4,
		"backups of the volume":    3 * y.day / 2, // One a day is made by hand.
		"backups of the cluster":   y.day,
		"certificates of the site": y.day / 6,
		"certificates of a node":   y.day / 7,
	} {
		y.t.Logf("%5d %s", len(y.seen[work]), work)
		if len(y.seen[work]) < want {
			y.t.Errorf("%d days should have at least %d %s", y.day, want, work)
		}
	}
}
