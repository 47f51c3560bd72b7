package command

import (
	"testing"

	"cube/api"
)

// A command that can do several things only needs the rights for the one that it is asked to do.
func TestCommandsNeedOnlyTheirOwnRights(t *testing.T) {
	withCluster(t, 1, func(u user) {
		viewer := u.through(u.c.WithRole(api.RoleViewer, api.DefaultNamespace))
		ci := u.through(u.c.WithRole(api.RoleCI, api.DefaultNamespace))
		operator := u.through(u.c.WithRole(api.RoleOperator, ""))
		outsider := u.through(u.c.ViewerOf("shop"))
		u.runs(0, fakeTask("web", "config { lines = 1 }"))
		web := u.job("web").Allocations[0]

		viewer.types(0, "logs", "-alloc", web.ID)
		viewer.shows("out 1")
		ci.refuses(1, map[string]string{"logs -alloc " + web.ID: `"logs" capability`,
			"task logs -f web": `Error reading logs for "web": token:with-ci needs the "logs" capability`})
		ci.runs(2, fakeTask("broken", crashLoop))
		ci.types(0, "logs", "-alloc", u.job("broken").Allocations[0].ID) // its own failure
		ci.shows("out 1")

		viewer.types(0, "task", "explain", "-eval", web.Evaluation[:8])
		viewer.shows(web.Evaluation)
		viewer.types(0, "task", "explain", "-evals")
		viewer.shows("web", "broken")
		viewer.types(0, "task", "explain", "-evals", "web")
		viewer.shows(web.Evaluation[:8])
		viewer.neverShows("broken")
		outsider.types(0, "task", "explain", "-evals")
		outsider.neverShows("web")
		outsider.refuses(1, map[string]string{"logs -alloc " + web.ID: "no allocation matches",
			"task explain -eval " + web.Evaluation: "no evaluation matches",
			"task explain -evals web":              `"read" capability`})

		for _, line := range []string{"operator backup save -", "operator backup restore -yes -",
			"operator backup restore -yes latest", "node remove -yes s1"} {
			operator.refuses(1, map[string]string{line: `"operator" capability`})
		}
		viewer.refuses(1, map[string]string{"node remove -force n1": `"node" capability`})
		operator.types(0, "node", "remove", "-force", "-t", "{{.Name}}", "n1")
		operator.showsOnly("n1\n")
	})
}
