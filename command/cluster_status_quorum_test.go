package command

import (
	"strings"
	"testing"

	"cube/api"
)

func TestSpareCapacityIsNotSpareQuorum(t *testing.T) {
	for spare := range 2 {
		var out strings.Builder
		m := &Meta{Stdout: &out, Size: func() (int, int, bool) { return 0, 0, false }}
		printCluster(&session{Meta: m}, format{}, &api.ClusterStatus{Voters: 3, Healthy: 2 + spare, Spare: spare,
			NodeLossCheck: &api.NodeLossCheck{Tolerated: api.ToleratedYes, Summary: "yes"}})
		if strings.Contains(out.String(), "cannot lose a server") != (spare == 0) {
			t.Errorf("with %d spare servers:\n%s", spare, &out)
		}
	}
}
