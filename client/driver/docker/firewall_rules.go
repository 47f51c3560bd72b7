package docker

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"sync"

	"github.com/docker/docker/api/types/network"
	"github.com/google/nftables"
)

const rulesLostText = "Docker's firewall rules are gone, so containers can't reach other machines. Restart Docker on the node: systemctl restart docker"

// firewallRules notices when a firewall reload deletes Docker's rules. Only Docker can put them back.
//
// Engines and their settings differ too much to say which rules should exist. So the rules only count as lost in two
// cases: Docker's default bridge network had them before, or a start has failed without them. Docker recreates that
// network when it starts, so a new network ID means a restart.
type firewallRules struct {
	path string // a file with the ID of the network that had its rules, so that a restarted agent knows too

	mu      sync.Mutex // guards the file and the fields below
	lost    bool
	missed  bool   // a start has failed for lack of the rules, and the engine hasn't restarted since
	network string // from the latest record
}

func (f *firewallRules) miss() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.missed = true
}

// record notes whether the network has its rules.
func (f *firewallRules) record(networkID string, present bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	had, _ := os.ReadFile(f.path) // missing until the rules have been seen
	networkReplaced := f.network != "" && f.network != networkID
	if present || networkReplaced {
		f.missed = false
	}
	f.network = networkID
	hadRules := string(had) == networkID
	vanished := hadRules && !present
	f.lost = f.missed || vanished
	if present && !hadRules {
		return os.WriteFile(f.path, []byte(networkID), 0o600)
	}
	return nil
}

func (f *firewallRules) areLost() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lost
}

// checkRules looks for Docker's firewall rules. On error, the previous result stands.
func (d *Driver) checkRules(ctx context.Context) error {
	if d.network.server == nil || os.Geteuid() != 0 { // The agent doesn't manage this machine's network.
		return nil
	}
	bridge, err := d.engine().NetworkInspect(ctx, network.NetworkBridge, network.InspectOptions{})
	if err != nil {
		return err
	}
	name := bridge.Options[optionName]
	masquerades := bridge.Options["com.docker.network.bridge.enable_ip_masquerade"] == "true"
	if !masquerades || !hasInterface(name, bridge.IPAM.Config) {
		return d.rules.record("", true) // No rules are expected here.
	}
	present, err := hasRules(ctx, name)
	if err != nil {
		return err
	}
	return d.rules.record(bridge.ID, present)
}

// hasRules reports whether Docker's rules exist, either in its own nftables table or in those of iptables.
func hasRules(ctx context.Context, bridge string) (bool, error) {
	if usesNFTables() {
		return true, nil
	}
	expected := []struct{ table, chain, text string }{
		{"nat", "POSTROUTING", "-o " + bridge},
		{"filter", "FORWARD", "-j DOCKER"},
	}
	for _, want := range expected {
		rules, err := listChain(ctx, want.table, want.chain)
		if err != nil || !bytes.Contains(rules, []byte(want.text)) {
			return false, err
		}
	}
	return true, nil
}

func usesNFTables() bool {
	table, _ := new(nftables.Conn).ListTableOfFamily("docker-bridges", nftables.TableFamilyIPv4)
	return table != nil
}

func listChain(ctx context.Context, table, chain string) ([]byte, error) {
	iptables, err := exec.LookPath("iptables")
	if err != nil {
		iptables = "/usr/sbin/iptables"
	}
	return exec.CommandContext(ctx, iptables, "-w", "-t", table, "-S", chain).Output()
}

// droppingChain names a chain whose policy drops the containers' packets, or returns "". With iptables, Docker adds its
// own rules to that chain. With nftables, it has a table of its own, and a packet has to pass all tables.
func droppingChain(ctx context.Context) string {
	if !usesNFTables() {
		return ""
	}
	chains, _ := new(nftables.Conn).ListChains() // The fact stays unknown.
	for _, c := range chains {
		forward := c.Hooknum != nil && *c.Hooknum == *nftables.ChainHookForward
		ipv4 := c.Table.Family == nftables.TableFamilyIPv4 || c.Table.Family == nftables.TableFamilyINet
		drops := c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop
		if forward && ipv4 && drops {
			return "chain " + c.Name + " in table " + c.Table.Name
		}
	}
	if rules, _ := listChain(ctx, "filter", "FORWARD"); bytes.HasPrefix(rules, []byte("-P FORWARD DROP")) {
		return "chain FORWARD in table filter" // Legacy iptables has its tables elsewhere.
	}
	return ""
}
