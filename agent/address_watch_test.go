package agent

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/config"
)

// movingNetwork replaces the address 10.0.0.1 at a given time.
type movingNetwork struct {
	config.Network
	at time.Time
}

func (n movingNetwork) FollowAddress(address string) func() string {
	return func() string {
		if address != "10.0.0.1" || time.Now().Before(n.at) {
			return ""
		}
		return "10.0.0.2"
	}
}

func TestWatchAddress(t *testing.T) {
	for _, test := range []struct {
		name, address string
		detected, dev bool
		want          error
		after         time.Duration
	}{
		{"a detected address changes", "10.0.0.1", true, false, ErrAddressChanged, time.Minute},
		{"another address changes", "10.0.0.9", true, false, nil, time.Hour},
		{"the user chose the address", "10.0.0.1", false, false, nil, time.Hour},
		{"a restart would delete the cluster", "10.0.0.1", true, true, nil, time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			a := &Agent{logger: hclog.NewNullLogger(), detectedAddress: test.detected}
			a.cfg.Advertise = test.address
			a.cfg.Dev = test.dev
			a.cfg.Network = movingNetwork{at: start.Add(time.Minute - time.Second)}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			err := a.watchAddress(ctx)
			if took := time.Since(start); !errors.Is(err, test.want) || took != test.after {
				t.Errorf("%s: got %v after %s, want %v after %s", test.name, err, took, test.want, test.after)
			}
			if got := a.restarting.Load(); got != (test.want != nil) {
				t.Errorf("%s: restarting = %t", test.name, got)
			}
		})
	}
}
