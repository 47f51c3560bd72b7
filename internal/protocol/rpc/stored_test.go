package rpc

import (
	"testing"

	"cube/api"
	"cube/internal/test/storedtest"
)

// Nodes store jobs as they get them, and may be older than their servers.
func TestStoredFields(t *testing.T) {
	storedtest.KeepsFields(t, storedtest.Values{"job": api.Job{}})
}
