package command

import (
	"slices"
	"strings"
	"testing"

	"cube/command/cli"
)

// inShop deploys a project, and changes to its directory.
func inShop(u user) {
	d := seedDir{u, u.t.TempDir()}
	web := fakeTask("web", `port "http" { to = 80 }`, `route "shop.test" {}`)
	admin := fakeTask("admin", `port "http" { to = 80 }`, `route "admin.test" {}`)
	d.write("cube.hcl", hclBlock(`job "shop"`, web, admin, fakeTask("db")))
	d.write("web/Dockerfile", "FROM scratch")
	u.t.Chdir(d.dir)
	u.types(0, "run")
}

// TestEveryCommandFindsTasksAlike gives each command a name that only submit.FindTarget finds ambiguous.
func TestEveryCommandFindsTasksAlike(t *testing.T) {
	// The arguments of these commands and groups are not jobs. The job of 'volume handover' need not exist yet.
	others := []string{"alloc", "certificate", "image", "namespace", "secret", "volume",
		"task plan", "task run", "task validate"}
	lines := map[string]string{
		"task cp": "db:/a .", "task exec": "db true", "task scale": "db=2", "task tag": "db 1 a",
		"task logs": "web db", "sim": "scale db=2", "route maintenance": "on db",
	}
	withCluster(t, 1, func(u user) {
		inShop(u)
		u.runs(0, fakeTask("db"))
		for name, runner := range allCommands(u.meta) {
			c, ok := runner.(*cli.Command)
			if !ok || strings.Contains(c.Description, "Short for: ") {
				continue
			}
			group, _, _ := strings.Cut(name, " ")
			mayTakeJob := c.Max != 0 && (c.JobArg || c.Namespaced || strings.Contains(c.Args, "job"))
			args, hasLine := lines[name]
			switch {
			case c.HasFlag("job"):
				args = "-job db"
			case !mayTakeJob, slices.Contains(others, group), slices.Contains(others, name), name == "route":
				continue
			case !hasLine:
				args = "db"
			}
			u.fresh()
			Run(u.meta, strings.Fields(name+" "+args))
			if !strings.Contains(u.stderr.String(), "choose one of shop/db, default:db") {
				u.t.Errorf("cube %s %s: set JobArg, or call submit.FindTarget. Got %s", name, args, &u.stderr)
			}
		}
	})
}

func TestTasksByTheirNameAlone(t *testing.T) {
	withCluster(t, 1, func(u user) {
		inShop(u)
		for _, line := range []string{"task history", "task inspect", "deployment status", "deployment list"} {
			u.types(0, strings.Fields(line+" -json shop")...)
			want := u.stdout.String()
			for _, name := range []string{"db", "shop/db", ""} {
				u.types(0, strings.Fields(line+" -json "+name)...)
				u.showsOnly(want)
				if said := strings.Contains(u.stderr.String(), `all of job "shop"`); said != (name != "") {
					u.t.Errorf("cube %s %s says %q", line, name, &u.stderr)
				}
			}
		}
		u.types(0, "status", "db", "-t", "{{range .Allocations}}{{.Name}}{{end}}")
		u.showsOnly("shop/db[0]\n")
		u.types(0, "deployment", "status", "-t", "{{.ID}}")
		u.types(0, "deployment", "status", u.stdout.String()[:8])
		u.types(0, "task", "explain")
		u.types(0, "task", "timeline")

		u.types(0, "route", "maintenance", "on", "admin")
		u.shows("admin.test")
		u.neverShows("shop.test")

		u.runs(0, fakeTask("blog"))
		u.types(0, "status", "-t", "{{range .}}{{.Name}} {{end}}")
		u.showsOnly("blog shop \n")
		u.refuses(1, map[string]string{
			"task revert shop/nope": `job "shop" has no task "nope"`,
			"task revert db":        "If you mean that, write shop instead of db",
			"task revert":           "missing argument",
			"status nope":           `job "nope" not found. This directory's job has`,
		})
	})
}

func TestComposeFileForDevelopmentIsPassedOver(t *testing.T) {
	withCluster(t, 1, func(u user) {
		d := seedDir{u, u.t.TempDir()}
		d.write("compose.yaml", "name: app\nservices: {worker: {image: worker}}")
		d.write("notes.hcl", hclBlock(`job "notes"`, fakeTask("web"), fakeTask("worker")))
		u.t.Chdir(d.dir)
		u.types(0, "run", "notes.hcl")
		u.types(0, "status", "worker", "-t", "{{range .Allocations}}{{.Name}}{{end}}")
		u.showsOnly("notes/worker[0]\n")
	})
}

func TestHintsThatDependOnTheCluster(t *testing.T) {
	withCluster(t, 1, func(u user) {
		inShop(u)
		u.runs(0, fakeTask("nightly", batchType, nightly, succeeds)+fakeTask("seed", batchType, succeeds))
		u.types(1, "run", "nightly")
		u.follows("now:")
		u.types(1, "run", "seed")
		u.follows("again:")
		u.refuses(1, map[string]string{
			"run web":               "'cube exec -fresh shop/web -- COMMAND'",
			"run web rails console": "'cube exec -fresh shop/web -- rails console'",
			"run web ls -l":         "'cube exec -fresh shop/web -- COMMAND'",
			"run shop":              "run 'cube run' in its directory",
			"run bash":              "'cube exec -fresh TASK -- COMMAND'",
			"run nginx:1.27":        "'cube task init'",
			"route ls":              "Did you mean 'cube route'?",
			"logs deploy/web":       "Names have no kind",
		})
		// A real mistake in a file gets no such hint, even if its directory is named like a job.
		seedDir{u, "."}.write("nightly/a.hcl", "task {")
		for _, path := range []string{"nightly", "gone.hcl"} {
			u.types(1, "run", path)
			if strings.Contains(u.stderr.String(), "'cube ") {
				u.t.Errorf("cube run %s: %s", path, &u.stderr)
			}
		}
	})
}
