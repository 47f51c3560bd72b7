package command

import (
	"testing"

	"cube/api"
)

func TestNamespaceWithHostAccess(t *testing.T) {
	withCluster(t, 1, func(u user) {
		ci := u.through(u.c.WithRole(api.RoleCI, api.DefaultNamespace))
		agent := fakeTask("agent", "metadata = true")
		u.runs(1, agent)
		u.complains("token:with-ci could no longer", "-accept-host-access default")
		u.runs(0, agent, "-accept-host-access", "default")

		ci.runs(1, fakeTask("web"))
		ci.complains("namespace default has host access")
		ci.types(0, "access", "whoami")
		ci.shows("you can only look there")
		ci.types(0, "namespace", "list")
		ci.shows("yes")
		ci.types(0, "namespace", "status", "default")
		ci.shows("Host access", "agent")
		u.types(0, "access", "grant", "alice", "developer")
		u.complains("namespace default has host access, so the role developer cannot")
	})
}
