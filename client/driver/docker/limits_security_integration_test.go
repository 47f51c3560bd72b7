//go:build integration

package docker

import (
	"context"
	"errors"
	"testing"

	"github.com/docker/docker/api/types/container"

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

func TestOpenFilesLimit(t *testing.T) {
	t.Parallel()
	s := newHarness(t)
	limits := func() []*container.Ulimit {
		i, err := s.inspect(s.ctx, s.start(drivertest.Program{}).Data)
		if err != nil {
			t.Fatal(err)
		}
		return i.HostConfig.Ulimits
	}
	if got := limits(); len(got) != 1 || got[0].Name != "nofile" || got[0].Soft != got[0].Hard {
		t.Errorf("the limits are %v, want one on open files", got)
	}
	s.fault.start = func(context.Context, string) error {
		s.fault.start = nil
		return errors.New("error setting rlimit type 7: operation not permitted")
	}
	if got := limits(); len(got) != 0 {
		t.Errorf("after a refusal, the limits are %v, want the engine's own", got)
	}
}
