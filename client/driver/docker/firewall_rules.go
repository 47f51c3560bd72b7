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
// Engines and their settings differ too much to say which rules should exist. So rules only count as lost if the same
// bridge network had them before. Docker creates that network anew when it starts.
type firewallRules struct {
	path string // a file with the ID of the network that had its rules, so that a restarted agent knows too

	mu   sync.Mutex // guards the file and lost
	lost bool
}

// record notes whether the network has its rules.
func (f *firewallRules) record(networkID string, present bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	had, _ := os.ReadFile(f.path) // missing until the rules have been seen
	f.lost = !present && string(had) == networkID
	if present && string(had) != networkID {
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
	if d.names.server == nil || os.Geteuid() != 0 { // The agent doesn't manage this machine's network.
		return nil
	}
	bridge, err := d.engine.NetworkInspect(ctx, network.NetworkBridge, network.InspectOptions{})
	if err != nil {
		return err
	}
	name := bridge.Options[optionName]
	if bridge.Options["com.docker.network.bridge.enable_ip_masquerade"] != "true" ||
		!hasInterface(name, bridge.IPAM.Config) {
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
	var conn nftables.Conn
	if table, _ := conn.ListTableOfFamily("docker-bridges", nftables.TableFamilyIPv4); table != nil {
		return true, nil
	}
	iptables, err := exec.LookPath("iptables")
	if err != nil {
		iptables = "/usr/sbin/iptables"
	}
	for _, want := range []struct{ table, chain, text string }{
		{"nat", "POSTROUTING", "-o " + bridge}, {"filter", "FORWARD", "-j DOCKER"},
	} {
		rules, err := exec.CommandContext(ctx, iptables, "-w", "-t", want.table, "-S", want.chain).Output()
		if err != nil || !bytes.Contains(rules, []byte(want.text)) {
			return false, err
		}
	}
	return true, nil
}
