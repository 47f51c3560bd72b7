package scheduler

import (
	"testing"

	"cube/api"
	"cube/scheduler/schedtest"
)

// TestAttackHugeNode checks that even a huge node doesn't receive jobs from namespaces that it doesn't list.
func TestAttackHugeNode(t *testing.T) {
	for _, c := range []struct {
		kind api.FilterKind
		need func(*api.Task)
	}{
		{api.FilterDriver, func(t *api.Task) { t.Driver = "raw_exec" }},
		{api.FilterDriver, func(t *api.Task) { t.Config = map[string]any{"privileged": true} }},
		{api.FilterImage, func(t *api.Task) { t.Image = "GHCR.io:443/acme/web:1" }},
		{api.FilterVolume, func(t *api.Task) {
			t.Volumes = []api.VolumeRequest{{Source: "db", Access: api.AccessMultiReader}}
		}},
	} {
		w, o := &schedtest.World{}, Options{Cache: &Cache{}, Algorithm: api.AlgorithmSpread}
		for namespace, size := range map[string]int64{"shop": 1 << 10, "blog": 1 << 20} {
			list, healthy := api.NamespaceList{namespace}, api.DriverInfo{Detected: true, Healthy: true}
			w.PutNode(&api.Node{ID: namespace, Status: api.NodeReady,
				Resources: api.Resources{CPU: size, Memory: size, Disk: size},
				Drivers:   map[string]api.DriverInfo{"docker": healthy, "raw_exec": healthy},
				Volumes:   []api.NodeVolume{{Name: "db", Namespaces: list}},
				Access: api.NodeAccess{RawExec: list, Host: list, Registries: []api.RegistryAccess{
					{Prefix: "ghcr.io/acme", Namespaces: list}, {Prefix: "ghcr.io"}, {Prefix: "ghcr.io/acme/w"}}}})
		}
		for _, name := range []string{"blog:web", "shop:web", "web"} {
			task := api.DefaultTask("web")
			c.need(task)
			w.PutJob(&api.Job{Name: name, Type: api.JobService, Tasks: []*api.Task{task}})
			p := Schedule(w, []*api.Evaluation{{Job: name}}, o).Jobs[0]
			if name == "web" {
				if len(p.Placements) > 0 || p.Explanations[0].Filters[0].Kind != c.kind {
					t.Errorf("%s is not denied to the default namespace: %+v", c.kind, p)
				}
			} else if len(p.Placements) != 1 || p.Placements[0].Node != api.NamespaceOf(name) {
				t.Errorf("%s for %s: %+v", c.kind, name, p)
			}
		}
	}
}
