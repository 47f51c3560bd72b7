package wording

import (
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestNodeLossInAnotherNamespace(t *testing.T) {
	got := NodeLossCheck(&api.NodeLossCheck{Tolerated: api.ToleratedNo,
		Critical: []api.NodeLoss{{Name: "n1", Missing: 1, Instance: model.HiddenName}}})
	if want := "no. Without n1, an instance in another namespace can't run"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
