//go:build long

package cubetest

import "testing"

// 'make test-long' runs these tests again, at their full size and alone on the machine. See tier.Size.

func TestFullSizeRevertAfterAMonth(t *testing.T)              { TestRevertAfterAMonth(t) }
func TestFullSizeReplacingInstancesAddsNoSeries(t *testing.T) { TestReplacingInstancesAddsNoSeries(t) }
