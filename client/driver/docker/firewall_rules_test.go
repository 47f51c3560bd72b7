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
