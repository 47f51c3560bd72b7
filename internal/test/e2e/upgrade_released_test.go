//go:build integration && long

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"

	"cube/fsm"
	"cube/internal/lib/version"
	"cube/internal/test/released"
	"cube/internal/test/waittest"
)

const (
	ordersURL  = "http://shop.test/orders"
	uploadsURL = "http://files.test/uploads"
)

// TestUpgradeFromRelease lets the first release set up three machines and run an app, and this build upgrade them.
// Run it after each change to stored data. Each story needs its own cluster, because an upgrade can't be undone.
func TestUpgradeFromRelease(t *testing.T) {
	older, newer := t.TempDir(), buildPackage(t, version.Number)
	onHost(t, "go", "run", "-C", released.Source(t), "./internal/tools/release", "-quick", runtime.GOARCH,
		"-out", older)
	t.Run("load", func(t *testing.T) { newReleasedShop(t, older, newer).upgradeUnderLoad() })
	t.Run("power cut", func(t *testing.T) { newReleasedShop(t, older, newer).upgradeWithPowerCut() })
}

// releasedShop is a cluster with the app in testdata/released_shop.txtar.
type releasedShop struct {
	*installing
	machines []*rentedMachine
	newer    string // the directory with this build and its package

	orders, uploads, secrets writes

	// What the first release has backed up.
	oldMoment, oldBackup  string
	oldOrders, oldUploads []string
}

// writes numbers one kind of writes, and remembers those that were acknowledged. It is safe for concurrent use.
type writes struct {
	mu           sync.Mutex
	tried        atomic.Int64
	acknowledged []string
}

func (w *writes) try(write func(name string) error) error {
	name := fmt.Sprint("write-", w.tried.Add(1))
	if err := write(name); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acknowledged = append(w.acknowledged, name)
	return nil
}

func (w *writes) names() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Sorted(slices.Values(w.acknowledged))
}

func newReleasedShop(t *testing.T, older, newer string) *releasedShop {
	store := t.TempDir()
	s := &releasedShop{installing: &installing{t: t, router: newRouter(t)}, newer: newer}
	s.laptop = newLaptop(t, s.router, older)
	s.laptop.host.withDocker(t)
	s.laptop.host.loadImage(t, "cube/python:1", "cube/python:1")
	s.laptop.host.loadImage(t, "cube/postgres:18", "cube/postgres:18")
	for number := 1; number <= 3; number++ {
		s.machines = append(s.machines, rentMachine(t, s.router, s.laptop, number, store+":/mnt/backups"))
	}
	project, err := txtar.ParseFile("testdata/released_shop.txtar")
	if err == nil {
		err = txtar.Write(project, s.laptop.dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.expect(0, installThree, fmt.Sprintf("(%.8s)", released.Commit), "3 servers and 3 nodes")
	s.expect(0, `echo 'backup { to = "/mnt/backups" }' >~/cluster.hcl && cube settings apply ~/cluster.hcl &&
		echo sesame | cube secret set password && cube image push cube/postgres:18 && cube run`)
	s.await("cube volume status orders", "any moment since")
	s.expect(0, "cube exec shop/db -- psql -U postgres -c 'CREATE TABLE orders (name text)' </dev/null")
	s.awaitService()
	s.backUp()
	for _, m := range s.machines {
		m.sh(t, "sync --file-system /var/lib/cube") // The image doesn't sync the configuration that it writes at first.
	}
	return s
}

// await repeats a script on the laptop until it prints want.
func (s *releasedShop) await(script, want string) {
	s.t.Helper()
	waittest.Eventually(s.t, script, generous, func() error {
		if out := s.laptop.run("sleep 0.5; " + script); !strings.Contains(out, want) {
			return fmt.Errorf("want %q in:\n%s", want, out)
		}
		return nil
	})
}

// buy stores an order and an upload through a machine's edge.
func (s *releasedShop) buy(m *rentedMachine) error {
	put := func(url string) func(string) error {
		return func(name string) error {
			_, err := m.request(http.MethodPut, url+"/"+name)
			return err
		}
	}
	if err := s.orders.try(put(ordersURL)); err != nil {
		return err
	}
	return s.uploads.try(put(uploadsURL))
}

func (s *releasedShop) setSecret(name string) error {
	if out := s.laptop.run("echo value | cube secret set " + name + " || echo FAILED"); strings.Contains(out, "FAILED") {
		return fmt.Errorf("cube secret set: %s", out)
	}
	return nil
}

// awaitService waits until each edge serves several visitors in a row, so that it has tried each instance.
func (s *releasedShop) awaitService() {
	s.t.Helper()
	for _, m := range s.machines {
		waittest.Eventually(s.t, m.name+" serves visitors", generous, func() (err error) {
			for i := 0; i < 6 && err == nil; i++ {
				err = s.buy(m)
			}
			return err
		})
	}
}

// list returns the orders or the uploads that the app has, sorted.
func (s *releasedShop) list(url string) []string {
	s.t.Helper()
	var body string
	waittest.Eventually(s.t, url+" answers", generous, func() (err error) {
		body, err = s.machines[0].request(http.MethodGet, url)
		return err
	})
	return slices.Sorted(strings.FieldsSeq(body))
}

func (s *releasedShop) backUp() {
	s.oldUploads = s.list(uploadsURL)
	s.expect(0, "cube volume backup now uploads")
	s.oldBackup = strings.TrimSpace(s.laptop.run("cube volume backup list -t '{{(index .Backups 0).ID}}' uploads"))
	s.oldMoment, s.oldOrders = s.storeMoment()
}

// storeMoment returns the present moment and its orders, once the store has the log up to there.
func (s *releasedShop) storeMoment() (moment string, orders []string) {
	orders, now := s.list(ordersURL), time.Now()
	s.awaitService() // Only a later write shows that the log is complete.
	s.await(fmt.Sprintf("cube volume backup list -t '{{gt (index .Backups 0).LogUntil.UnixMilli %d}}' orders",
		now.UnixMilli()), "true")
	return now.Format(time.RFC3339Nano), orders
}

// startLoad sends visitors to each edge, and changes the cluster's state. stop returns the requests that have failed.
func (s *releasedShop) startLoad() (stop func() []error) {
	requests := []func() error{func() error { return s.secrets.try(s.setSecret) }}
	for _, m := range s.machines {
		requests = append(requests, func() error { return s.buy(m) })
	}
	return keepRequesting(s.t, requests...)
}

func (s *releasedShop) upgradeCommand() string { return s.newer + "/" + installThree + " -yes" }

// containers returns the ID and the start time of each container, running or not.
func (s *releasedShop) containers() (all []string) {
	const inspect = "docker ps -aq | xargs -r docker inspect --format '{{.Name}} {{.Id}} {{.State.StartedAt}} {{.State.Status}}'"
	for _, m := range s.machines {
		all = slices.AppendSeq(all, strings.Lines(m.sh(s.t, inspect+" | sort")+"\n"))
	}
	return all
}

func (s *releasedShop) upgradeUnderLoad() {
	const packageVersion = "dpkg-query --show --showformat '${Version}' cube"
	oldPackage, before := s.machines[0].sh(s.t, packageVersion), s.containers()
	if running := strings.Count(strings.Join(before, ""), " running\n"); running < 5 {
		s.t.Fatalf("the app has five instances, but these are the containers:\n%s", before)
	}
	stop := s.startLoad()
	s.expect(0, s.upgradeCommand(), fmt.Sprintf("upgrade from 0.1.0-dev (%.8s) to ", released.Commit))
	s.checkUpgraded()
	for _, err := range stop() {
		s.t.Error(err)
	}
	if after := s.containers(); !slices.Equal(before, after) {
		s.t.Errorf("the containers were:\n%s\nand are:\n%s", before, after)
	}
	s.machines[0].sh(s.t, `dpkg --compare-versions %s lt "$(%s)"`, oldPackage, packageVersion)
	s.checkWrites()
	s.checkStandby()
	s.checkRestores()
}

// checkStandby adds failover to the database that the first release has created, and cuts the power of its machine.
func (s *releasedShop) checkStandby() {
	s.expect(0, `sed -i 's/^job .*/&\nfailover {}/' cube.hcl && cube run`)
	s.await("cube volume status orders", "with every commit")
	databases := func() (ids string) {
		for _, m := range s.machines {
			ids += m.sh(s.t, "docker ps -qf label=cube.task=db") + " "
		}
		return ids
	}
	before := databases()
	s.expect(0, "echo '# A change of the app' >>app.py && cube run")
	if after := databases(); after != before || len(strings.Fields(after)) != 2 {
		s.t.Errorf("with a deployment of the app, the containers %q of the database have become %q", before, after)
	}
	i := slices.IndexFunc(s.machines, func(m *rentedMachine) bool {
		return m.sh(s.t, "docker ps -qf label=cube.job=shop -f label=cube.task=db") != ""
	})
	primary, other := s.machines[i], s.machines[(i+1)%len(s.machines)]
	stop := s.startLoad()
	s.awaitService()
	primary.powerOff()
	waittest.Eventually(s.t, "the standby has taken over", generous, func() error {
		return s.orders.try(func(name string) error {
			_, err := other.request(http.MethodPut, ordersURL+"/"+name)
			return err
		})
	})
	primary.powerOn()
	s.await("cube cluster status", "3 of 3 voters healthy")
	s.awaitService()
	stop()
	s.await("cube volume status orders", "with every commit")
	s.checkWrites()
}

// upgradeWithPowerCut switches all machines off when m1 is new, m2 has just got the new binary, and m3 is old.
func (s *releasedShop) upgradeWithPowerCut() {
	m1, m2, m3 := s.machines[0], s.machines[1], s.machines[2]
	oldBinary, err := os.Stat(m2.path("/usr/bin/cube"))
	if err != nil {
		s.t.Fatal(err)
	}
	stop := s.startLoad()
	var installer sync.WaitGroup
	s.t.Cleanup(installer.Wait)
	installer.Go(func() {
		out := s.laptop.runWithin(10*time.Minute, s.upgradeCommand())
		s.t.Logf("$ %s\n%s", s.upgradeCommand(), out)
		if !strings.Contains(out, "run the same command again") {
			s.t.Error("the interrupted upgrade doesn't say how to go on")
		}
	})
	waittest.Until(s.t, "m2 has the new binary", 2*generous, func() bool {
		binary, err := os.Stat(m2.path("/usr/bin/cube"))
		return err == nil && !os.SameFile(binary, oldBinary)
	})
	for _, m := range []*rentedMachine{m2, m1, m3} {
		m.powerOff()
	}
	for _, m := range s.machines {
		m.powerOn()
	}
	installer.Wait()

	s.t.Log("The old and the new machines work together")
	s.awaitService()
	if m1.agentCommit() == released.Commit || m3.agentCommit() != released.Commit {
		s.t.Fatalf("m1 runs %s and m3 %s, want a new and an old agent", m1.agentCommit(), m3.agentCommit())
	}
	s.expect(0, s.upgradeCommand(), "10.77.0.3: upgraded, and healthy")
	s.checkUpgraded()
	s.t.Logf("%d requests have failed", len(stop()))
	s.checkWrites()
	s.checkRestores()
}

func (m *rentedMachine) agentCommit() string {
	return m.sh(m.t, "/proc/$(systemctl show --value --property MainPID cube)/exe version -t {{.Commit}}")
}

// checkUpgraded waits until each server has switched to the latest FSM version. From here on, the laptop uses this
// build, with the login that the first release has saved.
func (s *releasedShop) checkUpgraded() {
	s.laptop.host.sh(s.t, "ln -sf %s/cube %s", s.newer, s.laptop.home)
	commit := strings.TrimSpace(s.laptop.run("cube version -t {{.Commit}}"))
	for _, m := range s.machines {
		if got := m.agentCommit(); got != commit {
			s.t.Errorf("%s runs commit %s, want %s", m.name, got, commit)
		}
		m.sh(s.t, "dpkg-query --show --showformat '${Status}' cube | grep 'install ok installed'")
		awaitText(s.t, m.name+"'s marker", fsm.StateVersion(fsm.LatestVersion), func() string {
			return m.sh(s.t, "cat /var/lib/cube/server/marker.json")
		})
	}
	s.await("cube cluster status", "3 of 3 voters healthy")
	s.awaitService()
}

// checkWrites looks for all that was acknowledged. Each server must have the secrets in its own state.
func (s *releasedShop) checkWrites() {
	expectAll := func(what string, got []string, w *writes) {
		want := w.names()
		s.t.Logf("%s: looking for %d", what, len(want))
		if len(want) == 0 {
			s.t.Errorf("%s: no write was acknowledged", what)
		}
		lost := slices.DeleteFunc(want, func(name string) bool { return slices.Contains(got, name) })
		if len(lost) > 0 {
			s.t.Errorf("%s lack %q", what, lost)
		}
	}
	expectAll("the orders", s.list(ordersURL), &s.orders)
	expectAll("the uploads", s.list(uploadsURL), &s.uploads)
	s.expect(0, "echo value | cube secret set last")
	for _, m := range s.machines {
		var stored string
		awaitText(s.t, m.name+"'s secrets", "last", func() string {
			stored = m.sh(s.t, "cube secret list -stale -t '{{range .}}{{println .Name}}{{end}}'")
			return stored
		})
		expectAll(m.name+"'s secrets", strings.Fields(stored), &s.secrets)
	}
}

// checkRestores first restores a moment whose log both builds have stored, and then what only the first release has.
func (s *releasedShop) checkRestores() {
	restore := func(args, url string, want []string) {
		s.expect(0, "cube volume restore "+args)
		if got := s.list(url); len(want) == 0 || !slices.Equal(got, want) {
			s.t.Errorf("after that restore, %s has:\n%q\nwant:\n%q", url, got, want)
		}
	}
	moment, orders := s.storeMoment()
	restore("-accept-loss orders_shop -at "+moment+" orders", ordersURL, orders)
	restore("-accept-loss orders_shop -at "+s.oldMoment+" orders", ordersURL, s.oldOrders)
	restore("-accept-loss uploads_shop uploads "+s.oldBackup, uploadsURL, s.oldUploads)
}
