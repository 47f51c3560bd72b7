package client

import (
	"errors"
	"reflect"
	"sync"
	"testing"
	"time"

	"cube/api"
)

// The node reports changes to its devices. An instance starts as soon as its devices are available.
func TestDevicesChange(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		both := []api.DeviceGroup{{Type: "gpu", Model: "A100", IDs: []string{"GPU-1", "GPU-2"}}}
		one := []api.DeviceGroup{{Type: "gpu", Model: "A100", IDs: []string{"GPU-1"}}}
		var mu sync.Mutex
		there, problem := both, error(nil)
		now := func(groups []api.DeviceGroup, err error) {
			mu.Lock()
			defer mu.Unlock()
			there, problem = groups, err
		}
		w.tune = func(c *Config) {
			c.Devices = func() ([]api.DeviceGroup, error) {
				mu.Lock()
				defer mu.Unlock()
				return there, problem
			}
		}
		says := func(times int, groups []api.DeviceGroup, problem string) {
			t.Helper()
			all := w.s.registrations()
			if last := all[len(all)-1].Node; len(all) != times || !reflect.DeepEqual(last.Devices, groups) ||
				last.Attributes["device.trouble"] != problem {
				t.Errorf("registered %d times, at last with %+v and %q; want %d times, %+v and %q", len(all),
					last.Devices, last.Attributes["device.trouble"], times, groups, problem)
			}
		}
		w.up()
		w.after(time.Hour)
		says(1, both, "")
		now(one, errors.New("GPU 0000:02:00.0: it fell off the bus"))
		w.after(31 * time.Second)
		says(2, one, "GPU 0000:02:00.0: it fell off the bus")
		id := w.s.placeWith(w.c.NodeID(), job(nil), 0, []api.DeviceClaim{{Type: "gpu", ID: "GPU-2",
			Share: api.WholeDevice}})
		w.after(time.Second)
		w.wantMessage(id, 1, api.PhasePending, "start failed: node node-a no longer has gpu GPU-2; restart 1 in 5m")
		now(both, nil)
		w.after(6 * time.Second) // the node fingerprints more often after a problem
		says(3, both, "")
		w.after(5 * time.Minute)
		w.wantPhase(id, 1, api.PhaseRunning)
	})
}
