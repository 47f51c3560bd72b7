package docker

import (
	"testing"

	"cube/client/driver"
	"cube/internal/test/storedtest"
)

func TestStoredFields(t *testing.T) {
	storedtest.KeepsFields(t, storedtest.Values{"member": driver.Member{}, "image": pulledImage{}})
}
