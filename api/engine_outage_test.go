package api

import (
	"testing"

	"cube/api/reason"
)

func TestFaultIsNotAlsoAChange(t *testing.T) {
	well := &Node{Drivers: map[string]DriverInfo{"docker": {Healthy: true}}}
	sick := &Node{Drivers: map[string]DriverInfo{"docker": {Fault: FaultEngine}}}
	if got := sick.Changes(well); got != "" {
		t.Errorf("the fault is reported as %q", got)
	}
	if got := well.Changes(sick); !reason.Has(got, reason.DriverHealthy) {
		t.Errorf("the recovery is reported as %q", got)
	}
}
