package lease

import (
	"testing"

	"cube/internal/test/storedtest"
)

func TestStoredFields(t *testing.T) {
	storedtest.KeepsFields(t, storedtest.Values{"state": savedState{}})
}
