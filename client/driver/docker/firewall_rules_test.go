package docker

import (
	"path/filepath"
	"testing"
)

func TestFirewallRulesAreOnlyLostIfTheyExisted(t *testing.T) {
	path := filepath.Join(t.TempDir(), "seen")
	for _, step := range []struct {
		what, network string
		present, lost bool
	}{
		{"an engine without rules", "a", false, false},
		{"an engine with rules", "b", true, false},
		{"the firewall reloads", "b", false, true},
		{"the engine restarts with other settings", "c", false, false},
	} {
		f := firewallRules{path: path} // as after an agent restart
		if err := f.record(step.network, step.present); err != nil || f.areLost() != step.lost {
			t.Errorf("%s: lost = %v, %v; want %v", step.what, f.areLost(), err, step.lost)
		}
	}
}

func TestFailedStartProvesThatRulesAreLost(t *testing.T) {
	f := firewallRules{path: filepath.Join(t.TempDir(), "seen")}
	f.miss()
	if err := f.record("a", false); err != nil || !f.areLost() {
		t.Errorf("the rules don't count as lost: %v", err)
	}
	if err := f.record("b", false); err != nil || f.areLost() {
		t.Errorf("the rules count as lost after a restart of the engine: %v", err)
	}
}
