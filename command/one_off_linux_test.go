package command

import (
	"testing"
	"time"
)

func TestFreshContainerOnDrainingNode(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(2, fakeTask("db", exits3, `volume "data" { destination = "/data" }`))
		u.types(0, "node", "drain", "-detach", "n1")
		start := time.Now()
		u.types(exitExec, "task", "exec", "-fresh", "db", "--", "repair")
		u.complains("not ready (draining)")
		if took := time.Since(start); took > 15*time.Second {
			u.t.Errorf("the answer took %v", took)
		}
	})
}
