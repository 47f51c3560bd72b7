package show

import (
	"fmt"
	"strconv"

	"cube/api"
	"cube/command/cli"
)

// DeploymentTasks prints a table with the progress of each task in a deployment.
func DeploymentTasks(s *cli.Session, f cli.Format, d *api.DeploymentView) {
	t := cli.NewTable("Task", "Desired", "Placed", "Healthy", "Unhealthy", "Canaries")
	for _, task := range d.Tasks {
		canaries := "none"
		if task.Canaries > 0 {
			canaries = fmt.Sprintf("%d, not promoted", task.Canaries)
			if task.Promoted {
				canaries = fmt.Sprintf("%d, promoted", task.Canaries)
			}
		}
		t.Add(task.Task, strconv.Itoa(task.Desired), strconv.Itoa(task.Placed), strconv.Itoa(task.Healthy),
			strconv.Itoa(task.Unhealthy), canaries)
	}
	s.PrintTable(f, t)
}
