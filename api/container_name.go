package api

import (
	"errors"
	"fmt"
	"strings"
)

// ContainerPrefix begins the names that Cube itself gives to containers.
const ContainerPrefix = "cube-"

// ContainerName returns the name that the task asks for in Docker, or "". See Job.CheckContainerName.
func (t *Task) ContainerName() string {
	name, _ := t.Config["container_name"].(string)
	return name
}

// CheckContainerName returns why the task's first instance doesn't get its ContainerName, even if the name is free.
func (j *Job) CheckContainerName(t *Task) error {
	switch {
	case j.Namespace() != DefaultNamespace:
		// The job could take a name that another namespace uses. 'docker exec' would then enter the wrong container.
		return errors.New("a node's container names are kept for the default namespace")
	case strings.HasPrefix(t.ContainerName(), ContainerPrefix):
		return fmt.Errorf("names that begin with %q are kept for Cube", ContainerPrefix)
	case !j.Together: // Docker's DNS would resolve the name on the bridge that all jobs share.
		return errors.New("the job doesn't set together = true")
	case j.Parent != "" || j.Launches():
		return errors.New("several runs of the job can overlap")
	case t.StopsFirst(j.Type) == "" || t.Update.Canary > 0:
		return errors.New("an update starts the new container beside the old one")
	}
	return nil
}

// validateContainerName follows Docker's rule. It also rejects variables, because the servers have to know the name.
func validateContainerName(name string) error {
	if !isNetworkName(name) || len(name) < 2 || strings.ContainsAny(name[:1], "._-") {
		return fmt.Errorf("must have 2 to %d letters, digits, dots, hyphens and underscores, and begin with a letter or digit, got %.80q", maxHostName, name)
	}
	return nil
}
