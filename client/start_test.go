package client

import (
	"testing"

	"cube/api"
	"cube/client/driver"
	"cube/client/instance"
)

// TestAttackForbiddenAssignment checks that the client enforces its access lists instead of relying on the scheduler.
func TestAttackForbiddenAssignment(t *testing.T) {
	node := &api.Node{Volumes: []api.NodeVolume{{Name: "db"}}}
	task := &api.Task{Volumes: []api.VolumeRequest{{Source: "db"}}}
	c := &Client{node: newFingerprint(fingerprintConfig{})}
	for job, allowed := range map[string]bool{"web": true, "shop:web": false} {
		if err := c.enforceAccess("raw_exec", &driver.Config{Job: job}); (err == nil) != allowed {
			t.Errorf("raw_exec for %s: %v", job, err)
		}
		a := &instance.State{}
		a.Job = job
		if _, err := configure(&api.Job{Name: job}, a, task, placement{node: node}); (err == nil) != allowed {
			t.Errorf("volume for %s: %v", job, err)
		}
	}
}
