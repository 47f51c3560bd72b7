package command

import "testing"

func TestReservationDoesNotLookLikeALimit(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("web", hclBlock("resources", "memory = 16", `memory_max = "unlimited"`),
			"config { use_memory = 102 }"))
		u.comesToShow("memory 102/16 MiB", "status", "-verbose", "web") // in the line that says "Used/reserved"
		u.shows("  102 MiB  ")
	})
}
