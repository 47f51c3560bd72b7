//go:build integration

package docker

import (
	"testing"

	"cube/client/driver/drivertest"
)

func TestSwapLimit(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	for _, mib := range []int64{0, 32} {
		c := s.config(drivertest.Program{})
		c.Resources.Swap = mib
		h, _, err := s.Start(s.ctx, c, nil)
		if err != nil {
			t.Fatal(err)
		}
		i, err := s.inspect(s.ctx, h.Data)
		if err != nil {
			t.Fatal(err)
		}
		if got := drivertest.SwapLimit(t, i.State.Pid); got != mib<<20 {
			t.Errorf("with swap = %d MiB the limit is %d bytes", mib, got)
		}
	}
}
