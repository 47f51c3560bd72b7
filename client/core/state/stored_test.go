package state

import (
	"testing"

	"cube/client/core/instance"
	"cube/internal/test/storedtest"
)

func TestStoredFields(t *testing.T) {
	storedtest.KeepsFields(t, storedtest.Values{"cluster": Cluster{}, "instance": instance.State{},
		"previous": PreviousIdentity{}})
}
