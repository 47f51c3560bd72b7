package install

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/model"
)

// machinesOf returns machines from words such as "server", "old-client" or "plain-bare".
func machinesOf(words string, build Build) (machines []*Machine) {
	for i, word := range strings.Fields(words) {
		name := fmt.Sprint("m", i+1)
		m := &Machine{Destination: "root@" + name, bootID: name, Plain: strings.Contains(word, "plain"),
			InstallFacts: model.InstallFacts{Name: name, HostName: name, WebPorts: []int{80, 443}}}
		machines = append(machines, m)
		if strings.Contains(word, "bare") {
			continue
		}
		m.Cluster, m.NodeID = "cluster", name
		m.Docker, m.hasRestic = true, true
		m.Configured, m.Client = true, true
		m.Edge = !strings.Contains(word, "worker")
		m.installed, m.running = build, build
		if strings.Contains(word, "server") {
			m.ServerID = name
		}
		if strings.Contains(word, "old") {
			m.running = Build{Version: "0.1.0"}
		}
		if strings.Contains(word, "stopped") {
			m.running = Build{}
		}
	}
	return machines
}

func TestPlan(t *testing.T) {
	build := Build{Version: "0.2.0"}
	for _, test := range []struct {
		machines string
		servers  int
		want     string
	}{
		{"bare", 0, "[new-cluster]"},
		{"bare bare", 0, "[new-cluster] [join-as-client]"},
		{"bare bare plain-bare", 0, "[new-cluster] [join-as-client] [join-as-client]"},
		{"bare bare bare bare", 0, "[new-cluster] [join-as-server] [join-as-server] [join-as-client]"},
		{"bare server", 1, "[join-as-client] []"},
		{"server client bare", 1, "[] [become-server] [join-as-server]"},
		{"server stopped-client bare", 1, "[] [become-server] [join-as-server]"},
		{"server worker worker", 1, "[] [] []"},
		{"server bare", 2, "[] [join-as-server]"},
		{"server bare bare", 3, "[] [join-as-client] [join-as-client]"},
		{"server plain-server", 5, "[] []"},
		{"old-server stopped-client", 1, "[upgrade] [start]"},
	} {
		machines := machinesOf(test.machines, build)
		if err := checkMachines(machines); err != nil {
			t.Errorf("%s: %v", test.machines, err)
		}
		plan(machines, census{servers: test.servers}, build)
		var got []string
		for _, m := range machines {
			got = append(got, strings.Replace(fmt.Sprint(m.Steps), "install-docker install-restic install-cube ", "", 1))
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s with %d servers: got %v, want %s", test.machines, test.servers, got, test.want)
		}
	}
}

func TestMachinesThatAreRefused(t *testing.T) {
	for _, test := range []struct {
		machines string
		change   func(last *Machine)
		want     string
	}{
		{"server server", func(m *Machine) { m.Cluster = "other" }, "m1 and m2 belong to two clusters"},
		{"bare client", func(*Machine) {}, "Name one of its servers too"},
		{"bare", func(m *Machine) { m.Join = []string{"10.0.0.1"} }, "is set up to join 10.0.0.1"},
		{"server", func(m *Machine) { m.OtherAgent = 7 }, "as process 7"},
		{"server", func(m *Machine) { m.Configured = false }, "set up by hand"},
		{"bare plain-bare", func(m *Machine) { m.TakenPorts = []int{80, 5557} }, "port 5557"},
	} {
		machines := machinesOf(test.machines, Build{Version: "0.2.0"})
		test.change(machines[len(machines)-1])
		if err := checkMachines(machines); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
}

func TestMachinesWithOneHostNameGetTheirOwnNames(t *testing.T) {
	machines := machinesOf("bare server bare", Build{})
	for _, m := range machines {
		m.Name, m.HostName = "debian", "debian"
	}
	plan(machines, census{1, []string{"debian", "debian-3"}}, Build{})
	_, config := machines[2].config("10.0.0.2", "invitation")
	if machines[0].Name != "debian-2" || machines[1].Name != "debian" || !strings.Contains(config, `"debian-4"`) {
		t.Errorf("got %s, %s and:\n%s", machines[0].Name, machines[1].Name, config)
	}
}

func TestThirdMachineWithoutTheSecond(t *testing.T) {
	machines, known := machinesOf("server bare", Build{}), census{1, []string{"m1", "other"}}
	plan(machines, known, Build{})
	if describeFewServers(machines, known) == "" || describeFewServers(machines[:1], known) != "" {
		t.Error("want a warning for three machines with one server, and none for two")
	}
}

func TestLoginPromotesNobodyElse(t *testing.T) {
	others := otherUsers([]api.Grant{{Who: "ada", Role: api.RoleAdmin}, {Who: "ada", Role: api.RoleViewer},
		{Who: "bob", Role: api.RoleAdmin, Namespace: "staging"}})
	if ada, bob := freeName("ada", others), freeName("bob", others); ada != "ada" || bob != "bob-2" {
		t.Errorf("got %s and %s", ada, bob)
	}
}

func TestOlderBuilds(t *testing.T) {
	ascending := []string{"0.1.0-dev aaaa 100", "0.1.0-dev bbbb 200", "0.1.0-rc1 cccc 50", "0.1.0 dddd 40", "0.10.0  0"}
	for i, text := range ascending[1:] {
		if older := parseBuild(ascending[i]); older.compare(parseBuild(text)) >= 0 {
			t.Errorf("%s is not older than %s", ascending[i], text)
		}
	}
}

// A machine behind NAT may only be reached at one of its addresses.
func TestPathTakesTheAddressThatWorks(t *testing.T) {
	machines := machinesOf("server bare", Build{})
	machines[0].addresses = []string{"203.0.113.1", "10.0.0.1"}
	p := &path{from: machines[1], to: machines[0], ports: machines[0].clusterPorts(), required: true}
	p.addProbes("marker")
	p.open = []bool{true, false, false, false, true, true, false, false}
	p.settle([]string{"marker-6"})
	got := describeClosed([]*path{p})
	if want := "m1 (10.0.0.1) is closed to m2 on 5558/udp. Open"; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// After a power cut in the middle of dpkg, a machine may run the new binary of a package that isn't installed.
func TestPlanNamesAnUnfinishedUpgrade(t *testing.T) {
	build := Build{Version: "0.2.0"}
	m := &Machine{Steps: []Step{Upgrade}, running: build}
	if _, text := m.Describe(build); text != "finish the upgrade to 0.2.0" {
		t.Errorf("the plan says %q", text)
	}
}
