//go:build integration && long

package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/test/waittest"
)

// TestWholeAppFailsOver cuts the power of each of the whole app's three machines in turn, and switches it on again.
// Nobody runs a command that changes anything.
func TestWholeAppFailsOver(t *testing.T) {
	for name, edit := range map[string]string{
		"Compose": `sed -i -e '1i x-cube: {failover: {after: 30s}}' \
			-e 's|.*redis:1$|&\n    command: redis-server --appendonly yes|' compose.yaml`,
		"task file": `sed -e 's|^job .*|&\nfailover { after = "30s" }|' \
			-e 's|.*redis:1"|&\nargs = ["redis-server", "--appendonly", "yes"]|' later/cube.hcl >cube.hcl`,
	} {
		t.Run(name, func(t *testing.T) {
			a := newWholeApp(t)
			a.onlyServers = true
			a.visitor.Timeout = 5 * time.Second
			a.addMachine()
			a.addMachine()
			a.applySettings(directoryStore(t.TempDir()))
			t.Log(a.shell(edit + "\ncube run"))
			a.upload()
			a.inTurn(func(victim *process, number int) {
				a.awaitService()
				seen := a.visit(125) // After a failover, the forecast may say two minutes.
				asked, forecast := time.Now(), a.awaitFailoverForecast(victim)
				a.powerOff(victim)
				cut := time.Now()
				after := a.awaitService()
				t.Logf("the site works %s after the power cut of %s", time.Since(cut).Round(time.Second), victim.name)
				a.checkLoss(forecast, asked, seen, after)
				a.powerOn(victim, number, victim.host.disk)
				victim.start(t)
			})
		})
	}
}

// TestWordPressFailsOver is like TestWholeAppFailsOver. An upload needs both MariaDB's volume and WordPress's.
func TestWordPressFailsOver(t *testing.T) {
	c, blog := newTrio(t), examples()[1]
	defer c.explainFailure(blog)
	c.setSecret(0, "blog-password", "poetry")
	c.applySettings(directoryStore(t.TempDir()))
	text, err := os.ReadFile(examplesDir + blog.file)
	if err != nil {
		t.Fatal(err)
	}
	c.does("task", "run", "-timeout", "4m", "-var", "WORDPRESS_IMAGE=cube/wordpress:1", "-var",
		"MARIADB_IMAGE=cube/mariadb:1", write(t, "compose.yaml", "x-cube: {failover: {after: 30s}}\n"+string(text)))
	blog.prepare(c)
	c.inTurn(func(victim *process, number int) {
		visited := *blog
		visited.write = strings.ReplaceAll(blog.write, "10.77.0.2", c.servers[0].bind)
		visited.read = strings.ReplaceAll(blog.read, "10.77.0.2", c.servers[0].bind)
		c.verify(&visited)
		stored := time.Now()
		waittest.Eventually(t, "the forecast puts no record at risk", 5*time.Minute, func() error {
			signal.Pause(t.Context(), 3*time.Second) // Each look starts a process.
			forecast := c.awaitFailoverForecast(victim)
			risksRecord := func(d api.DataAtRisk) bool { return d.AtMost >= time.Since(stored) }
			if slices.ContainsFunc(forecast.Data, risksRecord) {
				return fmt.Errorf("it says %q", forecast.Lines)
			}
			return nil
		})
		c.powerOff(victim)
		cut := time.Now()
		waittest.Eventually(t, "a write succeeds", 3*time.Minute, func() error { return c.store(&visited) })
		t.Logf("the site works %s after the power cut of %s", time.Since(cut).Round(time.Second), victim.name)
		c.verify(&visited)
		blog.stored = visited.stored
		c.bootOne(victim, number)
	})
}

// inTurn lets each of the three servers be lost once, those with data first. Meanwhile, commands go to the others.
func (s *site) inTurn(lose func(victim *process, number int)) {
	all := slices.Clone(s.servers)
	for left := slices.Clone(all); len(left) > 0; {
		forecasts := s.forecast()
		i := max(0, slices.IndexFunc(left, func(p *process) bool {
			hasData := func(m api.MachineLoss) bool { return m.Name == p.name && len(m.Data) > 0 }
			return slices.ContainsFunc(forecasts, hasData)
		}))
		victim := left[i]
		left = slices.Delete(left, i, i+1)
		s.servers = slices.DeleteFunc(s.servers, func(p *process) bool { return p == victim })
		lose(victim, 1+slices.Index(all, victim))
		s.servers = append(s.servers, victim)
		waittest.Eventually(s.t, victim.name+" is back", generous, func() error { return s.nodesReady(3) })
		s.comesToSay(generous, "3 of 3 voters healthy", "cluster", "status")
		s.t.Log(s.does("cluster", "status"))
	}
}

// awaitFailoverForecast waits until the cluster says that the loss of a machine needs nobody, and returns that.
func (s *site) awaitFailoverForecast(p *process) (forecast api.MachineLoss) {
	waittest.Eventually(s.t, "the loss of "+p.name+" needs nobody", 3*time.Minute, func() error {
		all := s.forecast()
		forecast = all[slices.IndexFunc(all, func(m api.MachineLoss) bool { return m.Name == p.name })]
		if forecast.Recover != "" {
			signal.Pause(s.t.Context(), time.Second) // Each look starts a process.
			return fmt.Errorf("the forecast says %q", forecast.Lines)
		}
		return nil
	})
	return forecast
}
