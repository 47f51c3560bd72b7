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

func TestRunExplainsReleaseStep(t *testing.T) {
	withCluster(t, 1, func(u user) {
		web := func(line string) string { return fakeTask("web", "release {", `args = ["migrate"]`, line, "}") }
		u.runs(2, web("resources { memory = 900000 }"), "-timeout", "5s")
		u.shows("The release step is waiting for a node", "not enough memory")
		u.neverShows("Running the release step")
		u.types(0, "task", "status", "web")
		u.shows("not enough memory")

		u.runs(2, web(`timeout = "10s"`))
		u.shows("Running the release step", "the release step of web failed: timed out after 10s\n")
	})
}

func TestReleaseStepDoesNotFitInPlaceOfInstance(t *testing.T) {
	withCluster(t, 1, func(u user) {
		const volume = `volume "data" { destination = "/data" }`
		u.runs(0, fakeTask("app", volume))
		u.runs(2, fakeTask("app", volume, "release {", `args = ["migrate"]`, `volumes = ["data"]`,
			"resources { memory = 900000 }", "}"), "-timeout", "5s")
		u.follows("For the reasons, run")
		u.shows("878.9 GiB")
	})
}
