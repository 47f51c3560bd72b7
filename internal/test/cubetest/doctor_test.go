package cubetest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// machineFaults replaces the measurements of the real machine, which all agents in a test share.
type machineFaults struct {
	byName sync.Map // func(context.Context, *model.HostFacts)
}

func (m *machineFaults) set(a *Agent, fault func(context.Context, *model.HostFacts)) {
	m.byName.Store(a.Name, fault)
}

func newDoctorCluster(t *testing.T) (*Cluster, *machineFaults) {
	c, faults, dir := newCluster(t), &machineFaults{}, t.TempDir()
	for i := 1; i <= 6; i++ {
		a := c.agent(dir, fmt.Sprintf("m%d", i), fmt.Sprintf("10.0.0.%d", i))
		a.cfg.MeasureHost = func(ctx context.Context, _ model.HostQuery) model.HostFacts {
			facts := model.HostFacts{Clock: time.Now(), BootID: a.Name}
			if fault, ok := faults.byName.Load(a.Name); ok {
				fault.(func(context.Context, *model.HostFacts))(ctx, &facts)
			}
			return facts
		}
		if i <= 3 {
			c.enableServer(a, 3)
			c.Servers = append(c.Servers, a)
		}
		if i >= 3 { // m3 has both roles
			a.enableClient()
			c.Clients = append(c.Clients, a)
		}
	}
	c.start()
	c.NodesReady(4, time.Minute)
	return c, faults
}

// diagnosis returns one line for each finding, with its severity, check and subjects. The test clusters have no
// backups.
func (c *Cluster) diagnosis(on *Agent) (lines []string, report *api.DoctorReport) {
	c.t.Helper()
	report, err := on.API().Diagnose(c.t.Context(), api.DoctorRequest{Ignore: []string{"backup"}})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, f := range report.Findings {
		line := fmt.Sprint(f.Severity, " ", f.Kind)
		for _, s := range f.Subjects {
			line += " " + s.Name
		}
		lines = append(lines, line)
	}
	return lines, report
}

// diagnoses waits until the doctor reports exactly the given findings.
func (c *Cluster) diagnoses(on *Agent, want ...string) (report *api.DoctorReport) {
	c.t.Helper()
	c.Eventually(fmt.Sprintf("the findings %q", want), 3*time.Minute, func(context.Context) error {
		var got []string
		got, report = c.diagnosis(on)
		if !slices.Equal(got, want) {
			time.Sleep(5 * time.Second)
			return fmt.Errorf("got %q: %+v", got, report.Findings)
		}
		return nil
	})
	return report
}

func TestDoctorAsksEveryMachine(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c, faults := newDoctorCluster(t)
		c.Submit(fakeTask("web", "count = 2", "resources {\n cpu = 0.01\n memory = 16\n}"))
		c.Runs("web", 2, time.Minute)
		time.Sleep(90 * time.Second) // until gossip is checked
		for _, s := range c.Servers {
			if got, report := c.diagnosis(s); got != nil || report.Servers != 3 || report.Nodes != 4 {
				t.Fatalf("a healthy cluster has the report %+v", report)
			}
		}

		full := func(_ context.Context, f *model.HostFacts) {
			f.Memory = model.Utilization{Used: 100, Total: 100}
		}
		faults.set(c.Servers[0], func(_ context.Context, f *model.HostFacts) { f.Clock = f.Clock.Add(time.Hour) })
		faults.set(c.Clients[0], full)
		faults.set(c.Clients[1], full)
		faults.set(c.Clients[2], func(ctx context.Context, _ *model.HostFacts) { <-ctx.Done() })
		start := time.Now()
		got, _ := c.diagnosis(c.Servers[1])
		want := []string{"error clock m1", "error memory m3 m4", "warning no-response m5"}
		if took := time.Since(start); !slices.Equal(got, want) || took > 11*time.Second {
			t.Errorf("got %q after %s, want %q", got, took, want)
		}

		faults.byName.Clear()
		c.Clients[3].Crash()
		c.diagnoses(c.Servers[0], "error node m6")
	})
}

func TestDoctorWithBrokenServers(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, _ := newDoctorCluster(t)
		c.diagnoses(c.Servers[0])
		leader := c.Leader()
		followers := slices.DeleteFunc(slices.Clone(c.Servers), func(s *Agent) bool { return s == leader })

		// The cluster works, but would not survive the loss of its leader.
		c.Net.Cut(followers[0].IP, followers[1].IP)
		c.Net.Cut(followers[1].IP, followers[0].IP)
		c.diagnoses(leader, "error server-network "+followers[0].Name+" "+followers[1].Name)
		c.Net.Heal()
		c.diagnoses(leader)

		c.Servers[0].Crash()
		c.diagnoses(c.Servers[2], "warning server m1", "warning node-loss m2 m3")
		c.Servers[1].Crash()
		report := c.diagnoses(c.Servers[2], "error server ")
		if f := report.Findings[0]; f.Summary != "The cluster has no leader" || report.Servers != 1 {
			t.Errorf("got %+v", report)
		}
	})
}
