package command

import "testing"

func TestEligibilityAndDrain(t *testing.T) {
	withCluster(t, 2, func(u user) {
		u.types(0, "node", "eligibility", "n2", "-disable")
		u.shows("Node n2 (", ") is now ineligible")
		u.runs(0, fakeTask("web", "count = 3"))
		u.neverShows("on n2")
		u.types(0, "node", "eligibility", "n2", "-enable")

		u.types(0, "node", "drain", "n1", "-deadline", "30m", "-message", "kernel update")
		u.shows("Node n1 (", "): draining, 30m left, by ", ": kernel update", "0 of 3 instances moved\n",
			" web[2] is running on n2, but not healthy yet\n", "2 of 3 instances moved\n",
			"Node n1 is drained: 3 instances moved or stopped in ")
		u.types(0, "node", "drain", "-detach", "n2")
		u.types(0, "node", "drain", "-cancel", "n2", "-keep-ineligible")
		u.shows("Cancelled the drain on node n2 (", "). The node is ineligible")
		u.types(0, "node", "drain", "-detach", "-force", "n2")
		u.shows("): draining, deadline reached")
	})
}
