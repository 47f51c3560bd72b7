package start

import (
	"testing"

	"cube/api"
	"cube/client/core/fingerprint"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/driver"
)

// TestAttackForbiddenAssignment checks that the client enforces its access lists instead of relying on the scheduler.
func TestAttackForbiddenAssignment(t *testing.T) {
	node := &api.Node{Volumes: []api.NodeVolume{{Name: "db"}}}
	task := &api.Task{Volumes: []api.VolumeRequest{{Source: "db"}}}
	s := &Starter{Node: fingerprint.New(fingerprint.Config{})}
	for job, allowed := range map[string]bool{"web": true, "shop:web": false} {
		if err := s.enforceAccess("raw_exec", &driver.Config{Job: job}); (err == nil) != allowed {
			t.Errorf("raw_exec for %s: %v", job, err)
		}
		a := &instance.State{}
		a.Job = job
		_, err := launch.Configure(&api.Job{Name: job}, a, task, launch.Placement{Node: node})
		if (err == nil) != allowed {
			t.Errorf("volume for %s: %v", job, err)
		}
	}
}
