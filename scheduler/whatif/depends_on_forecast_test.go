package whatif

import (
	"strings"
	"testing"

	"cube/api"
	"cube/api/wording"
)

func TestPlanWaitsForUnplacedDependency(t *testing.T) {
	job := webJob(1, nil)
	waitsFor := map[string]string{"app": "proxy", "proxy": "web"}
	for name, on := range waitsFor {
		task := api.DefaultTask(name)
		task.Image, task.DependsOn = "nginx:1", []api.Dependency{{Task: on, Condition: api.DependHealthy}}
		job.Tasks = append(job.Tasks, task)
	}
	job.Task("web").Resources.Memory = 4000
	job.Canonicalize()
	for _, f := range plan(newWorld(8000), job).Jobs[0].Tasks {
		if f.Place != 1 || f.Explanation != nil {
			t.Errorf("although web fits: %+v", f)
		}
	}
	for _, f := range plan(newWorld(2000), job).Jobs[0].Tasks[:2] {
		if f.Place != 0 || f.Nodes != nil || f.Explanation == nil ||
			!strings.HasPrefix(wording.Reason(f.Explanation.Note), "waiting for "+waitsFor[f.Task]) {
			t.Errorf("although web does not fit: %+v", f)
		}
	}
}
