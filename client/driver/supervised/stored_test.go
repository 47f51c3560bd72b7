package supervised

import (
	"testing"

	"cube/client/driver"
	"cube/internal/test/storedtest"
)

func TestStoredFields(t *testing.T) {
	storedtest.KeepsFields(t, storedtest.Values{"run": Run{}, "exit": driver.Exit{}})
}
