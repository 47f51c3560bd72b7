package wording

import (
	"strings"
	"testing"

	"cube/api"
	"cube/api/reason"
)

func TestSimulationDoesNotOfferToReleaseAVolume(t *testing.T) {
	outcome := api.TaskOutcome{Explanation: &api.Explanation{Task: "db", Wanted: 1,
		Note: reason.BoundToLost.New("db[0]", "data", "n1")}}
	plainTaskOutcome(&outcome)
	got := strings.Join(outcome.Reasons, "\n")
	if !strings.Contains(got, "db[0] would wait for its data") || strings.Contains(got, "release") {
		t.Errorf("got %q", got)
	}
}
