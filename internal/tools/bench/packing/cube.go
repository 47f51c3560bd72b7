package packing

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"cube/api"
	"cube/scheduler"
	"cube/scheduler/schedtest"
)

// gpuType is the device type of the nodes' GPUs.
const gpuType = "gpu"

// cube wraps the real Cube scheduler. Each task becomes a single-instance job, and each arrival triggers one
// evaluation. The scheduler sees only the tasks that are currently running.
type cube struct {
	testCluster schedtest.World
	options     scheduler.Options
	machines    map[string]int // by node ID
	running     map[int]running
}

type running struct {
	job        string
	allocation api.ID
}

// newCube creates a scheduler with the given algorithm, or with the default if algorithm is empty.
func newCube(c *cluster, algorithm string) *cube {
	b := &cube{options: scheduler.Options{Algorithm: algorithm}, machines: map[string]int{}, running: map[int]running{}}
	for i := range c.machines {
		m := &c.machines[i]
		n := &api.Node{ID: fmt.Sprintf("%032d", i), Name: m.Name, Datacenter: "dc1", Status: api.NodeReady,
			Resources: api.Resources{CPU: m.CPU, Memory: m.Memory, Disk: 1 << 20},
			Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}}
		if m.GPUs > 0 {
			g := api.DeviceGroup{Type: gpuType, Model: m.Model}
			for d := range m.GPUs {
				g.IDs = append(g.IDs, fmt.Sprint(d))
			}
			n.Devices = []api.DeviceGroup{g}
		}
		b.testCluster.PutNode(n)
		b.machines[n.ID] = i
	}
	return b
}

func (b *cube) place(arrival int, t *Task) (placement, bool) {
	job := b.job(fmt.Sprintf("task-%d", arrival), t)
	b.testCluster.PutJob(job)
	plan := scheduler.Schedule(&b.testCluster,
		[]*api.Evaluation{{ID: api.ID(arrival + 1), Job: job.Name, Priority: 50}}, b.options)
	jobPlan := &plan.Jobs[0]
	if len(jobPlan.Placements) == 0 {
		b.testCluster.RemoveJob(job.Name)
		return placement{}, false
	}
	b.testCluster.Apply(plan)
	p := &jobPlan.Placements[0]
	s := placement{machine: b.machines[p.Node]}
	for _, c := range p.Devices {
		device, err := strconv.Atoi(c.ID)
		if err != nil {
			// The device ID is unknown, so return a placement that cluster.valid will reject.
			return placement{machine: -1}, true
		}
		s.gpus |= 1 << device
	}
	for row := range b.testCluster.Allocations(job.Name) {
		b.running[arrival] = running{job.Name, row.ID}
	}
	return s, true
}

// job converts t to a Cube job.
func (b *cube) job(name string, t *Task) *api.Job {
	task := api.DefaultTask("task")
	task.Resources = api.Resources{CPU: t.CPU, Memory: t.Memory}
	if t.GPUs > 0 {
		request := api.DeviceRequest{Type: gpuType, Count: t.GPUs, Share: t.Share}
		switch models := t.Models; len(models) {
		case 0:
		case 1:
			request.Constraints = []api.Constraint{{Attribute: "device.model", Operator: "=", Value: models[0]}}
		default:
			quoted := make([]string, len(models))
			for i, m := range models {
				quoted[i] = regexp.QuoteMeta(m)
			}
			request.Constraints = []api.Constraint{{Attribute: "device.model", Operator: "regexp",
				Value: "^(" + strings.Join(quoted, "|") + ")$"}}
		}
		task.Devices = []api.DeviceRequest{request}
	}
	return &api.Job{Name: name, Type: api.JobService, Version: 1, Tasks: []*api.Task{task}}
}

func (b *cube) remove(arrival int) {
	r := b.running[arrival]
	delete(b.running, arrival)
	b.testCluster.Report(r.allocation, api.PhaseComplete, 0)
	b.testCluster.RemoveJob(r.job)
}
