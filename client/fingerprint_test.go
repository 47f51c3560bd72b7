package client

import (
	"errors"
	"os"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/client/storage/volumestore"
	"cube/internal/model"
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

// volumes returns a store with the given configured volumes.
func (w *world) volumes(static ...api.NodeVolume) *volumestore.Store {
	return volumestore.New(w.dir+"/volumes", static, volumestore.NewGuard(nil, static, w.dir+"/history"))
}

// The servers learn about changes to volumes immediately. A volume that is in use cannot be withdrawn.
func TestVolumeChangesAreReportedAtOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Volumes = w.volumes() }
		w.up()
		w.after(time.Second)
		change := func(step model.VolumeStep) error {
			_, err := w.c.Volume(t.Context(), model.VolumeChange{Step: step, Name: "data"})
			w.after(100 * time.Millisecond)
			return err
		}
		known := func() bool { return w.s.node(w.c.NodeID()).Volume("data") != nil }
		if err := change(model.VolumeMake); err != nil || !known() {
			t.Fatalf("made: %v; the servers know it: %v", err, known())
		}
		held := job(nil)
		held.Tasks[0].Volumes = []api.VolumeRequest{{Name: "v", Source: "data", Access: api.AccessSingleWriter}}
		id := w.s.place(w.c.NodeID(), held, 0)
		w.after(time.Second)
		for _, step := range []model.VolumeStep{model.VolumeWithdraw, model.VolumeRemove} {
			if err := change(step); api.CodeOf(err) != api.CodeConflict || !known() {
				t.Errorf("%s while it is held: %v; the servers know it: %v", step, err, known())
			}
		}
		w.s.stop(id)
		w.after(time.Minute)
		if err := change(model.VolumeWithdraw); err != nil || known() {
			t.Errorf("withdrawn: %v; the servers know it: %v", err, known())
		}
		// A file in the place of the trash stands in for a full disk.
		for _, file := range []string{"/volumes/data/rows", "/volumes/.trash"} {
			if err := os.WriteFile(w.dir+file, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := change(model.VolumeRemove); err == nil || !strings.Contains(err.Error(), "trash has no room") {
			t.Errorf("disk failure: got error %v", err)
		}
	})
}

// removeMountedVolume starts j with a volume named "data", then restarts the agent in another rack and without that
// volume.
func (w *world) removeMountedVolume(j *api.Job) api.ID {
	w.tune = func(c *Config) { c.Volumes = w.volumes(api.NodeVolume{Name: "data", Path: w.TempDir()}) }
	w.up()
	j.Tasks[0].Volumes = []api.VolumeRequest{{Name: "v", Source: "data", Access: api.AccessSingleWriter}}
	id := w.s.place(w.c.NodeID(), j, 0)
	w.after(time.Minute)
	w.down()
	w.tune = func(c *Config) {
		c.Volumes = w.volumes()
		c.Meta = map[string]string{"rack": "new"}
	}
	w.up()
	w.after(time.Minute)
	w.wantPhase(id, 0, api.PhaseRunning)
	return id
}

func TestAttackReusingNameOfMountedVolume(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		id := w.removeMountedVolume(job(nil))
		create := model.VolumeChange{Step: model.VolumeMake, Name: "data"}
		if _, err := w.c.Volume(t.Context(), create); api.CodeOf(err) != api.CodeConflict {
			t.Errorf("create: %v", err)
		}
		if err := w.c.ReceiveVolume(t.Context(), create, nil); api.CodeOf(err) != api.CodeConflict {
			t.Errorf("move: %v", err)
		}
		w.s.stop(id)
		w.after(time.Minute)
		if _, err := w.c.Volume(t.Context(), create); err != nil {
			t.Errorf("after the instance has stopped: %v", err)
		}
	})
}

func TestMachineCannotBeMeasured(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Machine = brokenMachine{} }
		c, err := New(w.config())
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Run(t.Context()); !errors.Is(err, errBrokenMachine) {
			t.Errorf("run gives %v", err)
		}
	})
}

type brokenMachine struct{ fixedMachine }

func (brokenMachine) Fingerprint(string) (map[string]string, api.Resources, error) {
	return nil, api.Resources{}, errBrokenMachine
}

var errBrokenMachine = errors.New("no /proc here")

// machineWithDisk has a disk of 5000 MiB.
type machineWithDisk struct{ free atomic.Int64 }

func (m *machineWithDisk) Fingerprint(string) (map[string]string, api.Resources, error) {
	return nil, api.Resources{CPU: 1000, Memory: 1024, Disk: m.free.Load()}, nil
}

func (m *machineWithDisk) Load(string) (*api.NodeLoad, error) {
	return &api.NodeLoad{Disk: 5000 - m.free.Load(), DiskTotal: 5000}, nil
}

func TestFreedDiskSpaceIsNoticed(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		machine := &machineWithDisk{}
		machine.free.Store(70)
		w.tune = func(c *Config) { c.Machine = machine }
		w.up()
		for _, step := range []struct {
			what           string
			free, capacity int64
			registrations  int
		}{
			{"a log is rotated", 90, 70, 1},
			{"a large file is deleted", 3000, 3000, 2},
			{"instances use what they have reserved", 1000, 3000, 2},
			{"they delete it, and a little more", 3010, 3000, 2},
			{"the disk is emptied", 4900, 4900, 3},
		} {
			machine.free.Store(step.free)
			w.after(time.Minute)
			all := w.s.registrations()
			if got := all[len(all)-1].Node.Resources.Disk; got != step.capacity || len(all) != step.registrations {
				t.Errorf("%+v: got %d MiB after %d registrations", step, got, len(all))
			}
		}
	})
}
