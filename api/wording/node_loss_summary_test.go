package wording

import (
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestNodeLossInAnotherNamespace(t *testing.T) {
	got := NodeLossCheck(&api.NodeLossCheck{Tolerated: api.ToleratedNo,
		Critical: []api.NodeLoss{{Name: "n1", Missing: 1, Instance: model.HiddenName}}})
	if want := "no. Without n1, 1 instance would not fit (in another namespace)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
