package nodes

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/scheduler"
)

func TestNodeMapOf5000Nodes(t *testing.T) {
	const nodes, limit = 5000, 64_000
	m := fsm.New()
	index := uint64(0)
	do := func(body fsm.Body) {
		t.Helper()
		index++
		if r := m.Apply(index, &fsm.Command{At: int64(index), Body: body}); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	do(&fsm.InitCluster{ClusterID: "c1"})
	random := rand.New(rand.NewPCG(1, 2))
	ids := make([]string, nodes)
	for i := range ids {
		ids[i] = fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64())
		size := int64(1) << random.IntN(3)
		do(&fsm.RegisterNode{Ready: true, Node: &api.Node{
			ID: ids[i], Name: fmt.Sprintf("node-%05d", max(i, 1)), Datacenter: api.DefaultDatacenter, Version: "1.0.0",
			Incarnation: 1, Resources: api.Resources{CPU: 4000 * size, Memory: 8192 * size, Disk: 100_000 * size},
			Drivers: map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}},
		}})
	}
	// Jobs of many sizes make the reservations differ from node to node, so that they don't compress too well.
	for i := range 100 {
		task := api.DefaultTask(fmt.Sprint("job", i))
		task.Count = 200
		task.Image = "hello"
		j := &api.Job{Name: task.Name, Type: api.JobService, Priority: api.DefaultPriority, Tasks: []*api.Task{task}}
		j.Tasks[0].Resources = api.Resources{CPU: 100 + 50*random.Int64N(60), Memory: 64 + 64*random.Int64N(90)}
		j.Canonicalize()
		do(&fsm.RegisterJobs{Jobs: []*api.Job{j}})
	}
	s := m.Snapshot()
	do(&fsm.CommitPlan{Plan: scheduler.Schedule(s, s.Runnable(0), scheduler.Options{Algorithm: api.AlgorithmSpread})})
	do(&fsm.SetEligibility{Node: ids[2], Ineligible: true})
	do(&fsm.NodesDown{Nodes: ids[3:4]})

	got, err := nodeMap(m.Snapshot(), "job7")
	if err != nil {
		t.Fatal(err)
	}
	if !slices.IsSorted(got.Name) || len(got.Name) != nodes {
		t.Errorf("got %d names, sorted: %t", len(got.Name), slices.IsSorted(got.Name))
	}
	if want := []string{min(ids[0], ids[1]), max(ids[0], ids[1]), ""}; !slices.Equal(got.ID[:3], want) {
		t.Errorf("got IDs %q, want %q: only the first two nodes share a name", got.ID[:3], want)
	}
	if want := []api.NodeState{"ready", "ineligible", "down"}; !slices.Equal(got.State[1:4], want) {
		t.Errorf("got states %q, want %q", got.State[1:4], want)
	}
	instances := 0
	for i := 2; i < nodes; i++ {
		held, _, _ := m.Snapshot().NodeHeld(ids[i])
		if got.Held.Memory[i] != held.Memory || got.Held.CPU[i] != held.CPU {
			t.Fatalf("%s: got CPU %d, memory %d, want %+v", got.Name[i], got.Held.CPU[i], got.Held.Memory[i], held)
		}
		instances += got.Instances[i]
	}
	if instances < 15_000 || slices.Max(got.JobInstances) == 0 {
		t.Errorf("got %d instances, and at most %d of job7 on a node", instances, slices.Max(got.JobInstances))
	}

	var compressed bytes.Buffer
	z := gzip.NewWriter(&compressed)
	if err := json.NewEncoder(z).Encode(got); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	t.Logf("%d nodes with %d instances: %d bytes compressed", nodes, instances, compressed.Len())
	if compressed.Len() > limit {
		t.Errorf("the map has %d bytes compressed, want at most %d", compressed.Len(), limit)
	}
}
