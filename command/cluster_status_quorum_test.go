package command

import (
	"strings"
	"testing"

	"cube/api"
	"cube/command/cli"
)

func TestSpareCapacityIsNotSpareQuorum(t *testing.T) {
	for spare := range 2 {
		var out strings.Builder
		m := &cli.Meta{Stdout: &out, Size: func() (int, int, bool) { return 0, 0, false }}
		printCluster(&cli.Session{Meta: m}, cli.Format{},
			&api.ClusterStatus{Voters: 3, Healthy: 2 + spare, Spare: spare,
				NodeLossCheck: &api.NodeLossCheck{Tolerated: api.ToleratedYes, Summary: "yes"}})
		if strings.Contains(out.String(), "cannot lose a server") != (spare == 0) {
			t.Errorf("with %d spare servers:\n%s", spare, &out)
		}
	}
}
