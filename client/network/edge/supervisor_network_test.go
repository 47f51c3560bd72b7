package edge

import (
	"net/netip"
	"strings"
	"testing"

	"cube/api"
)

func TestNothingStartsInTheTunnelWithoutRules(t *testing.T) {
	s := &Supervisor{running: true, status: &status{NamesError: "rules rejected"}}
	if bridge, err := s.Bridge(t.Context()); bridge != nil || err != nil {
		t.Errorf("without a tunnel: %v, %v", bridge, err)
	}
	s.SetNetwork(api.NodeNetwork{Address: netip.MustParseAddr("10.82.128.1")})
	_, err := s.Bridge(t.Context())
	if err == nil || !strings.HasPrefix(err.Error(), "rules rejected. Until then, no") {
		t.Errorf("with a tunnel: %v", err)
	}
}
