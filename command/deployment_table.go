package command

import (
	"fmt"
	"strconv"

	"cube/api"
)

func printDeploymentTasks(s *session, f format, d *api.DeploymentView) {
	t := newTable("Task", "Desired", "Placed", "Healthy", "Unhealthy", "Canaries")
	for _, task := range d.Tasks {
		canaries := "none"
		if task.Canaries > 0 {
			canaries = fmt.Sprintf("%d, not promoted", task.Canaries)
			if task.Promoted {
				canaries = fmt.Sprintf("%d, promoted", task.Canaries)
			}
		}
		t.add(task.Task, strconv.Itoa(task.Desired), strconv.Itoa(task.Placed), strconv.Itoa(task.Healthy),
			strconv.Itoa(task.Unhealthy), canaries)
	}
	s.printTable(f, t)
}
