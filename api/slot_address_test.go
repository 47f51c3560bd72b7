package api

import (
	"fmt"
	"strings"
	"testing"
)

func TestUsingTheAddressMakesItStable(t *testing.T) {
	port := []Port{{Label: "db", Static: 27017}}
	for _, c := range []struct {
		kind      JobType
		ports     []Port
		arg, want string
	}{
		{JobService, port, "${CUBE_IP}", "true <nil>"},
		{JobBatch, port, "echo $CUBE_IP", "true <nil>"},
		{JobService, port, "${CUBE_IP_db}", "false <nil>"},
		{JobService, nil, "${CUBE_IP}", "${CUBE_IP} requires a port"},
		{JobSystem, port, "${CUBE_IP}", "${CUBE_IP} is not available in a system job"},
	} {
		task := DefaultTask("db")
		task.Image = "mongo"
		task.Ports = c.ports
		task.Args = []string{c.arg}
		j := &Job{Name: "db", Type: c.kind, Tasks: []*Task{task}}
		j.Canonicalize()
		if got := fmt.Sprint(task.StableAddress, j.Validate()); !strings.Contains(got, c.want) {
			t.Errorf("%s in a %s job: got %s, want %s", c.arg, c.kind, got, c.want)
		}
	}
}
