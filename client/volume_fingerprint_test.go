package client

import (
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"cube/api"
)

type memVolumes struct {
	mu   sync.Mutex
	list []api.NodeVolume
}

func (s *memVolumes) Find() ([]api.NodeVolume, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.list), nil
}

func (s *memVolumes) Change(c api.VolumeChange) (*api.VolumeDone, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := api.NodeVolume{Name: c.Name, Path: "/volumes/" + c.Name}
	switch c.Step {
	case api.VolumeMake:
		s.list = append(s.list, v)
	case api.VolumeWithdraw:
		s.list = slices.DeleteFunc(s.list, func(o api.NodeVolume) bool { return o.Name == c.Name })
	default:
		return nil, errors.New("it is full")
	}
	return &api.VolumeDone{Volume: v}, nil
}

// The servers learn about changes to volumes immediately. A volume that is in use cannot be withdrawn.
func TestVolumeChangesAreReportedAtOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Volumes = &memVolumes{} }
		w.up()
		w.after(time.Second)
		change := func(step api.VolumeStep) error {
			_, err := w.c.Volume(t.Context(), api.VolumeChange{Step: step, Name: "data"})
			w.after(100 * time.Millisecond)
			return err
		}
		known := func() bool { return w.s.node(w.c.NodeID()).Volume("data") != nil }
		if err := change(api.VolumeMake); err != nil || !known() {
			t.Fatalf("made: %v; the servers know it: %v", err, known())
		}
		held := job(nil)
		held.Tasks[0].Volumes = []api.VolumeRequest{{Name: "v", Source: "data", Access: api.AccessSingleWriter}}
		id := w.s.place(w.c.NodeID(), held, 0)
		w.after(time.Second)
		for _, step := range []api.VolumeStep{api.VolumeWithdraw, api.VolumeRemove} {
			if err := change(step); api.CodeOf(err) != api.CodeConflict || !known() {
				t.Errorf("%s while it is held: %v; the servers know it: %v", step, err, known())
			}
		}
		w.s.stop(id)
		w.after(time.Minute)
		if err := change(api.VolumeWithdraw); err != nil || known() {
			t.Errorf("withdrawn: %v; the servers know it: %v", err, known())
		}
		if err := change(api.VolumeRemove); err == nil || err.Error() != "it is full" {
			t.Errorf("disk failure: got error %v", err)
		}
	})
}

func (*memVolumes) Receive(api.VolumeChange, io.Reader) error {
	return api.Errorf(api.CodeNotSupported, "volumes in memory have no data")
}

// removeMountedVolume starts j with a volume named "data", then restarts the agent in another rack and without that
// volume.
func (w *world) removeMountedVolume(j *api.Job) api.ID {
	w.tune = func(c *Config) { c.Volumes = &memVolumes{list: []api.NodeVolume{{Name: "data", Path: "/srv"}}} }
	w.up()
	j.Tasks[0].Volumes = []api.VolumeRequest{{Name: "v", Source: "data", Access: api.AccessSingleWriter}}
	id := w.s.place(w.c.NodeID(), j, 0)
	w.after(time.Minute)
	w.down()
	w.tune = func(c *Config) {
		c.Volumes = &memVolumes{}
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
		create := api.VolumeChange{Step: api.VolumeMake, Name: "data"}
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

func (s *memVolumes) CreateOnce(c api.VolumeChange) error {
	c.Step = api.VolumeMake
	_, err := s.Change(c)
	return err
}

func (s *memVolumes) Missing([]api.NodeVolume) []string { return nil }
