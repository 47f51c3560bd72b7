package scheduler_test

import (
	"testing"

	"cube/api"
	"cube/internal/lib/model"
	"cube/scheduler"
	"cube/scheduler/schedtest"
)

func TestImageDataIsNeitherPreemptedNorRebalanced(t *testing.T) {
	for use, movable := range map[model.ImageVolumeUse]int{
		model.ImageVolumesUnused: 1, model.ImageVolumesUnchecked: 0, model.ImageVolumesWritten: 0,
	} {
		w, task := &schedtest.World{}, api.DefaultTask("web")
		w.PutNode(&api.Node{ID: "n1", Name: "n1", Status: api.NodeReady, Resources: task.Reserved(),
			Drivers: map[string]api.DriverInfo{task.Driver: {Detected: true, Healthy: true}}})
		w.PutJob(&api.Job{Name: "low", Type: api.JobService, Priority: 10, Version: 1, Tasks: []*api.Task{task}})
		w.PutJob(&api.Job{Name: "high", Type: api.JobService, Priority: 90, Version: 1, Tasks: []*api.Task{task}})
		w.PutAllocation(model.AllocationRow{Job: "low", Task: "web", Version: 1, Node: "n1", Held: task.Reserved(),
			Phase: api.PhaseRunning, Health: api.HealthHealthy, ImageVolumes: use}, nil)
		o := scheduler.Options{Algorithm: api.AlgorithmBinpack, Preempt: []api.JobType{api.JobService}}
		plan := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "high"}}, o)
		if got := len(plan.Jobs[0].Preemptions); got != movable {
			t.Errorf("use %d: %d instances are preempted, want %d", use, got, movable)
		}
		if got := scheduler.Rebalance(w, 1, 1, o).Examined; got != movable {
			t.Errorf("use %d: %d instances may be rebalanced, want %d", use, got, movable)
		}
	}
}
