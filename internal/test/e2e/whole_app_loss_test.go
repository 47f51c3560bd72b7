//go:build integration && long

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/test/waittest"
)

// TestWholeAppLosesEachMachine cuts the power of each of the whole app's three machines in turn, and replaces it. What
// 'cube cluster status' has said beforehand must be what happens. The app's file says nothing about backups.
func TestWholeAppLosesEachMachine(t *testing.T) {
	a := newWholeApp(t)
	a.onlyServers = true
	a.visitor.Timeout = 5 * time.Second
	a.shell(fmt.Sprintf(`echo 'backup { to = %q }' >/run/cluster.hcl; cube settings apply /run/cluster.hcl
		sed 's|.*redis:1"|&\nargs = ["redis-server", "--appendonly", "yes"]|' later/cube.hcl >cube.hcl
		cube run`, t.TempDir()))
	a.upload()
	a.addMachine()
	a.addMachine()
	a.shell("cube volume move -to m2 data_notes")
	a.awaitRehearsal()

	// m3 has no data, m2 has the database, and m1 has the uploads, the queue and both web instances.
	for _, machine := range []string{"m3", "m2", "m1"} {
		if forecast := a.lose(machine); (forecast.Recover == "") != (machine == "m3") {
			t.Errorf("the forecast for %s is %q", machine, forecast.Lines)
		}
		a.addMachine()
	}
}

// forecast returns what the cluster says about the loss of each machine.
func (s *site) forecast() []api.MachineLoss {
	var status api.ClusterStatus
	if err := json.Unmarshal([]byte(s.does("cluster", "status", "-json")), &status); err != nil {
		s.t.Fatal(err)
	}
	return status.IfMachineDies.Machines
}

// awaitRehearsal waits until Cube has restored and queried the database by itself, away from its machine.
func (a *wholeApp) awaitRehearsal() {
	waittest.Eventually(a.t, "a rehearsal has passed", 10*time.Minute, func() error {
		signal.Pause(a.t.Context(), time.Second) // Each look starts a process.
		all := a.forecast()
		for _, m := range all {
			for _, d := range m.Data {
				if p := d.Rehearsals.Passed; p.Scheduled && p.NodeName != m.Name {
					return nil
				}
			}
		}
		return fmt.Errorf("got %+v", all)
	})
}

// sighting is how many items the site has shown for each volume, at the latest by a certain time.
type sighting struct {
	at    time.Time
	items map[string]int
}

func (a *wholeApp) look() (sighting, error) {
	var uploads, notes int
	page, err := a.request(http.MethodGet, "/")
	if err == nil {
		_, err = fmt.Sscanf(page, "%d uploads, %d noted, +PONG", &uploads, &notes)
	}
	return sighting{time.Now(), map[string]int{"uploads_notes": uploads, "data_notes": notes}}, err
}

// visit uploads a file each second, and returns what the site has shown after each.
func (a *wholeApp) visit(seconds int) (seen []sighting) {
	for range seconds {
		a.uploads++
		_, err := a.request(http.MethodPost, fmt.Sprint("/", a.uploads))
		a.must(err)
		signal.Pause(a.t.Context(), time.Second)
		s, err := a.look()
		a.must(err)
		seen = append(seen, s)
	}
	return seen
}

// awaitService waits until the site works steadily, and returns what it shows.
func (a *wholeApp) awaitService() (last sighting) {
	waittest.Eventually(a.t, "the site works", 3*time.Minute, func() (err error) {
		for i := 0; i < 10 && err == nil; i++ {
			last, err = a.look()
		}
		return err
	})
	return last
}

// lose cuts a machine's power, follows the forecast's advice, and checks the forecast. It returns that.
func (a *wholeApp) lose(name string) api.MachineLoss {
	i := slices.IndexFunc(a.servers, func(p *process) bool { return p.name == name })
	victim := a.servers[i]
	a.servers = slices.Delete(a.servers, i, i+1) // Commands and visitors now go to another machine.
	a.awaitService()
	seen := a.visit(75)
	a.t.Log(a.shell("cube cluster status"))

	asked, all := time.Now(), a.forecast()
	forecast := all[slices.IndexFunc(all, func(m api.MachineLoss) bool { return m.Name == name })]
	a.powerOff(victim)

	_, failures := a.withVisitors("until cube node status | grep -q ' " + name + " .* down '; do sleep 1; done; sleep 10")
	stops := slices.ContainsFunc(forecast.Outages, func(o api.Outage) bool { return o.Site == "notes.test" })
	if stops != (len(failures) > 0) {
		a.t.Errorf("the forecast says %q, and these requests have failed: %v", forecast.Lines, failures)
	}
	command := api.RecoverCommand(name)
	if forecast.Recover != "" {
		command = forecast.Recover
		if _, err := a.look(); err == nil {
			a.t.Errorf("the forecast says %q, but the site works without that", forecast.Lines)
		}
	}
	began := time.Now()
	a.t.Log(a.shell("echo y | script -qec '" + command + "' /dev/null"))
	after := a.awaitService()
	a.t.Logf("the site works %s after '%s'", time.Since(began).Round(time.Second), command)
	a.checkLoss(forecast, asked, seen, after)
	return forecast
}

func (s *site) powerOff(p *process) {
	s.router.sh(s.t, "ip link delete %s; ip neighbor flush dev lan", p.name) // The next boot has a new MAC address.
	p.host.halt()
	<-p.done
}

// checkLoss checks that the site still has all that the forecast has not put at risk.
func (a *wholeApp) checkLoss(forecast api.MachineLoss, asked time.Time, seen []sighting, after sighting) {
	for _, d := range forecast.Data {
		if d.AtMost == 0 || d.AtMost > 2*time.Minute {
			a.t.Errorf("%s has no recent backup: %q", d.Volume, forecast.Lines)
		}
	}
	for volume, left := range after.items {
		safe := asked
		if i := slices.IndexFunc(forecast.Data, func(d api.DataAtRisk) bool { return d.Volume == volume }); i >= 0 {
			safe = asked.Add(-forecast.Data[i].AtMost)
		}
		last := slices.IndexFunc(seen, func(s sighting) bool { return s.at.After(safe) }) - 1
		if safe.Equal(asked) {
			last = len(seen) - 1
		}
		if last < 0 {
			a.t.Fatalf("the forecast puts all writes to %s at risk, although it has a backup: %q", volume, forecast.Lines)
		}
		a.t.Logf("%s had %d items, of which %d were said to be safe. It now has %d", volume,
			seen[len(seen)-1].items[volume], seen[last].items[volume], left)
		if left < seen[last].items[volume] {
			a.t.Errorf("%s has lost more than the forecast says: %q", volume, forecast.Lines)
		}
	}
}
