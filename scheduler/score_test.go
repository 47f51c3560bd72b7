package scheduler

import (
	"testing"

	"cube/api"
	"cube/internal/model"
	"cube/scheduler/schedtest"
)

// TestEPVMUsesCPUAndMemory checks that CPU and memory both affect the choice between otherwise equal nodes, whether
// they are reserved or measured.
func TestEPVMUsesCPUAndMemory(t *testing.T) {
	for _, busy := range []string{"n0", "n1"} {
		for _, used := range []api.Resources{{CPU: 1000}, {Memory: 1000}} {
			for _, measured := range []bool{false, true} {
				w := &schedtest.World{}
				for _, id := range []string{"n0", "n1"} {
					w.PutNode(&api.Node{ID: id, Name: id, Status: api.NodeReady,
						Resources: api.Resources{CPU: 4000, Memory: 4096},
						Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
				}
				o := Options{Algorithm: api.AlgorithmEPVM}
				if measured {
					o.Load = func(id string) (api.NodeLoad, bool) {
						l := api.NodeLoad{CPUTotal: 4000, MemoryTotal: 4096}
						if id == busy {
							l.CPU, l.Memory = used.CPU, used.Memory
						}
						return l, true
					}
				} else {
					w.PutAllocation(model.AllocationRow{Job: "other", Task: "other", Node: busy, Held: used}, nil)
				}
				w.PutJob(&api.Job{Name: "web", Type: api.JobService, Tasks: []*api.Task{api.DefaultTask("web")}})
				p := Schedule(w, []*api.Evaluation{{ID: 1, Job: "web"}}, o)
				if got := p.Jobs[0].Placements[0].Node; got == busy {
					t.Errorf("%+v reserved, measured %v: placed on the busier node %s", used, measured, busy)
				}
			}
		}
	}
}
