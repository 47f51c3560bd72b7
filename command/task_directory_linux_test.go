package command

import (
	"fmt"
	"testing"

	"cube/api"
	"cube/command/cli"
)

func TestRunADirectory(t *testing.T) {
	task := func(name, body string) string {
		return fmt.Sprintf("task %q {\ndriver = \"fake\"\n%s\n}\n", name, body)
	}
	const data, route = `volume "data" { destination = "/data" }`, "port \"http\" { to = 80 }\nroute \"a.test\" {}"
	withCluster(t, 1, func(u user) {
		running := func(want string) {
			u.t.Helper()
			u.types(0, "status", "-t", "[{{range .}}{{if not .Stopped}} {{.Name}}{{end}}{{end}} ]")
			u.shows("[" + want + " ]")
		}
		d := seedDir{u, u.t.TempDir()}
		u.refuses(1, map[string]string{"run -prune " + d.dir: "no .hcl file"})
		u.runs(0, task("other", ""))
		u.runs(0, task("db", data)) // It joins the directory without a new version.
		volume := u.onlyVolume()
		volume.write("rows", "1")
		d.write("db.hcl", task("db", data))
		d.write("web.hcl", task("web", route+"\ncount = var.n")+`variable "n" { default = 1 }`)
		for source, want := range map[string]string{
			"task {":         "z.hcl:1",
			task("web", ""):  "also defined in",
			task("z", route): "already routed",
			task("z", `env = { A = secret("none") }`): "does not exist",
		} {
			d.write("z.hcl", source)
			u.types(1, "run", d.dir)
			u.complains(want)
			running(" db other")
		}
		d.sh("rm z.hcl")
		u.refuses(1, map[string]string{"run -var m=1 " + d.dir: `declares the variable "m"`})
		u.types(0, "run", "-var", "n=1", d.dir)
		u.types(0, "task", "restart", "db")
		u.types(cli.ExitUnchanged, "task", "plan", d.dir)

		d.write("db.hcl", task("renamed", data))
		u.types(1, "run", "-prune", d.dir)
		u.complains("would start without its data")
		d.sh("rm db.hcl")
		u.types(0, "run", d.dir)
		u.complains(`"db" is no longer in any file`)
		u.types(cli.ExitNotPlaced, "run", "-prune", "-var", "n=500", d.dir)
		u.types(0, "run", "-prune", "-set", "another", d.dir)
		running(" db other web")
		u.types(cli.ExitChanges, "task", "plan", d.dir)
		u.shows(`- job "db"`)
		u.follows("this plan:\n\n   ")
		running(" other web")

		// Neither a job that has left the directory belongs to it, nor that of a tenant who knows its name.
		u.runs(0, task("web", ""))
		d.sh("rm web.hcl")
		d.write("db.hcl", task("blog:x", ""))
		u.through(u.c.WithRole(api.RoleCI, "blog")).types(0, "run", d.dir)
		d.write("db.hcl", task("db", data))
		u.types(0, "run", "-prune", d.dir)
		running(" blog:x db other web")
		u.onlyVolume().sh("test -e rows")
	})
}
