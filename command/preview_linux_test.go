package command

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/core/launch"
	"cube/command/cli"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const previewedShop = `
job "shop" {
  task "web" {
    driver = "fake"
    count  = 2
    env    = { HOSTS = "shop.example.com,cdn.shop.example.com", KEY = secret("key") }
    port "http" { to = 8000 }
    route "shop.example.com" {}
  }
  task "db" {
    driver = "fake"
    volume "data" { destination = "/data" }
  }
}`

func (u user) setsSecret(name, value string) {
	u.t.Helper()
	if _, err := u.c.Up().SetSecret(u.t.Context(), name, []byte(value), api.WriteMeta{}); err != nil {
		u.t.Fatal(err)
	}
}

func (u user) allowsPreviews(limit int) {
	u.t.Helper()
	u.types(0, "namespace", "set", "review", "-previews", fmt.Sprint(limit), "-preview-domain", "pr.example.net")
	u.setsSecret("review:key", "sample")
}

func (u user) previews(code int, name, source string) {
	u.t.Helper()
	u.runs(code, source, "-namespace", "review", "-preview", name)
}

func TestPreviewsStayApartFromProduction(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.setsSecret("key", "real")
		u.runs(0, previewedShop)
		u.runs(0, `task "web" { driver = "fake" }`, "-namespace", "staging")
		u.previews(1, "1", previewedShop)
		u.complains("namespace review allows no previews")
		u.allowsPreviews(2)
		ci := u.through(u.c.WithRole(api.RoleCI, "review"))
		ci.previews(0, "1", previewedShop)
		ci.shows("1-shop.pr.example.net")
		web := u.job("review--1:shop").Job.Task("web")
		if web.Count != 1 || web.Env["HOSTS"] != "1-shop.pr.example.net,cdn.shop.example.com" ||
			web.Env["CUBE_PREVIEW_URL"] != "https://1-shop.pr.example.net" {
			u.t.Errorf("got %+v", web)
		}
		ci.previews(0, "1", previewedShop)
		ci.shows("No changes")

		u.previews(1, "2", `task "default:shop" { driver = "fake" }`)
		u.complains("would run outside preview")
		for _, setting := range []string{"metadata = true", "config { privileged = true }",
			"volume \"data\" {\nsource = \"data__default\"\ndestination = \"/data\"\n}"} {
			u.previews(1, "2", "task \"x\" {\nimage = \"x\"\n"+setting+"\n}")
			u.complains("could reach production")
		}
		ci.previews(0, "2", previewedShop)
		ci.previews(1, "3", previewedShop)
		ci.complains("limit of 2 previews (review--1, review--2)")
		ci.runs(1, previewedShop, "-namespace", "review")
		ci.complains("add -preview")
		ci.refuses(1, map[string]string{"stop default:shop": "capability", "namespace delete staging--1": "capability"})
		u.refuses(1, map[string]string{
			"namespace delete reveiw--1":                               "not a preview",
			"namespace delete staging":                                 "not a preview",
			"namespace set staging -previews 1 -preview-domain a.test": "could read the secrets",
			"namespace set default -previews 1 -preview-domain a.test": "could read the secrets",
			"namespace set other -previews 1":                          "a number and a domain",
			"namespace set review -previews none":                      "still has previews",
			"namespace set review--1 -cpu 1":                           "use namespace review",
			"volume create review--9:data":                             "not found",
			"run -preview= x.hcl":                                      "must not be empty",
		})

		u.types(0, "namespace", "set", "review", "-instances", "4")
		u.shows("4 of 4")
		ci.types(cli.ExitNotPlaced, "task", "scale", "review--2:shop/web", "2")
		ci.types(0, "volume", "list")
		ci.shows("data_shop_review--1", "data_shop_review--2")
		ci.types(0, "namespace", "delete", "review--1")
		ci.shows("Deleted preview")
		u.volumesAre("data_shop", "data_shop_review--2")
	})
}

func TestPreviewOfAComposeProject(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.allowsPreviews(1)
		project := seedDir{u, u.t.TempDir()}
		project.write("compose.yaml", `
name: blog
services:
  web: {image: web, ports: ["80:2000", "443:443"]}
  admin: {image: adminer, ports: ["127.0.0.1:8080:8080"]}
  db: {image: postgres, ports: ["5432:5432"]}`)
		u.types(0, "run", "-detach", "-namespace", "review", "-preview", "7", project.dir)
		u.complains("port 80 becomes 7-blog-web.pr.example.net", "port 8080 is private", "port 5432 is private")
		for _, task := range u.job("review--7:blog").Job.Tasks {
			if slices.ContainsFunc(task.Ports, func(p api.Port) bool { return p.Published() || p.Static != 0 }) ||
				(len(task.Routes) == 1) != (task.Name == "web") {
				u.t.Errorf("got %+v", task)
			}
		}
	})
}

func TestPreviewOnlyGetsTrackedFiles(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.allowsPreviews(1)
		project := seedDir{u, u.t.TempDir()}
		project.write("web.hcl", seededTask)
		project.write("data/conf", "1")
		project.run(1, "-namespace", "review", "-preview", "1")
		u.complains("run it in a Git repository")
		project.sh("git init -q; git add .; mkdir data/db; echo customers >data/db/rows; echo customers >data/dump")
		project.run(0, "-namespace", "review", "-preview", "1")
		u.onlyVolume().sh(`test "$(ls)" = conf`)
	})
}

func TestPreviewReadsNoUntrackedSettings(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.allowsPreviews(1)
		project := seedDir{u, u.t.TempDir()}
		project.write("compose.yaml", `{name: app, include: [{path: db.yaml}],
  services: {web: {image: "web:${TAG:-none}", env_file: .env}}}`)
		project.write("db.yaml", `services: {db: {image: "db:${TAG:-none}-$OWN"}}`)
		project.sh("git init -q; touch ' .env'; git add .")
		project.sh("echo TAG=real >.env; echo OWN=own >.env.review; echo real >key")
		project.write("compose.override.yaml", "services: {web: {image: real}}")
		u.types(0, "run", "-detach", "-namespace", "review", "-preview", "1", project.dir)
		u.complains("Git doesn't track: .env, compose.override.yaml.")
		j := u.job("review--1:app").Job
		_, leaked := j.Task("web").Env["TAG"]
		if leaked || j.Task("web").Image != "web:none" || j.Task("db").Image != "db:none-own" {
			u.t.Errorf("got %+v and %+v", j.Task("web"), j.Task("db"))
		}

		project.write("web.hcl", `task "review--1:web" {
  driver   = "fake"
  env_file = ".env"
  env      = { KEY = file("key") }
}`)
		project.run(1)
		u.complains("add -namespace review--1")
		project.run(1, "-namespace", "review--1")
		u.complains("that Git tracks; to read it, add -allow-read")
		project.run(0, "-namespace", "review--1", "-allow-read", filepath.Join(project.dir, "key"))
		if got := cli.SortedKeys(u.job("review--1:web").Job.Tasks[0].Env); !slices.Equal(got, []string{"KEY", "OWN"}) {
			u.t.Errorf("got the variables %q", got)
		}
	})
}

func TestPreviewIsDeletedByTheNameThatMadeIt(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.allowsPreviews(1)
		ci := u.through(u.c.WithRole(api.RoleCI, "review"))
		for _, name := range []string{"feature/Coupons", "review--feature/Coupons", "-preview feature/Coupons review",
			"-namespace review -preview feature/Coupons"} {
			ci.previews(0, "feature/Coupons", `task "web" { driver = "fake" }`)
			ci.types(0, strings.Fields("namespace delete "+name)...)
			ci.shows("Deleted preview review--feature-coupons-")
		}
		u.runs(0, `task "staging:web" { driver = "fake" }`)
		u.previews(0, "staging", `task "web" { driver = "fake" }`)
		u.types(1, "namespace", "delete", "staging")
		u.complains("name it review--staging")
		u.types(0, "namespace", "delete", "-namespace", "review", "staging")
		u.shows("Deleted preview review--staging")
	})
}

func TestPreviewsNeverShareAHost(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.allowsPreviews(2)
		for _, host := range []string{"b-shop.test", "b--shop.test", "a-b--shop.pr.example.net",
			"review--a.a-shop.pr.example.net", strings.Repeat("x-", 31) + "x.test"} {
			u.previews(0, "a", strings.ReplaceAll(previewedShop, "shop.example.com", host))
			u.shows("URL: a-")
			u.previews(0, "a-b", previewedShop)
		}
		if got := u.job("review--a-b:shop").Job.Task("web").Routes[0].Host; got != "a-b--shop.pr.example.net" {
			u.t.Errorf("got the host %s", got)
		}
	})
}

func TestPreviewExpiresDespiteFaults(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.New(t, 3, 1)
		c.NodesReady(1, time.Minute)
		u, node := user{newTerminal(t, c.Up()), c}, c.Clients[0]
		hoursLater := func(hours time.Duration) {
			for _, a := range slices.Concat(c.Servers, c.Clients) {
				a.JumpClock(hours * time.Hour)
			}
			u.idles(2 * time.Minute)
		}
		u.allowsPreviews(1)
		u.previews(0, "1", previewedShop)
		volume := u.onlyVolume()
		hoursLater(48)
		u.previews(0, "1", previewedShop)
		hoursLater(48 + 71)
		u.types(0, "namespace", "list")
		u.shows("expires in")

		node.Crash()
		hoursLater(48 + 73)
		c.Leader().Crash()
		u = u.through(c.Leader().API())
		u.comesToShow("being deleted; waits for "+node.Name, "namespace", "status", "review--1")
		u.previews(1, "1", previewedShop)
		u.complains("is being deleted")
		forgotten := func() {
			u.comesToShow("[default review ]", "namespace", "list", "-t", "[{{range .}}{{.Name}} {{end}}]")
		}
		returns := func() {
			node.Return()
			c.Eventually("the node has nothing left", 20*time.Minute, func(context.Context) error {
				if _, err := os.Stat(volume.dir); err == nil || node.Instances() > 0 {
					return fmt.Errorf("%d instances are left, and the volume's directory gives %v", node.Instances(), err)
				}
				return nil
			})
			forgotten()
			u.volumesAre()
		}
		returns()
		u.previews(0, "1", previewedShop)
		u.shows("version 2")

		node.Crash() // for so long that the servers forget it
		u.idles(time.Minute)
		hoursLater(200)
		forgotten()
		returns()
	})
}

func TestDeletedPreviewLosesItsEphemeralDisk(t *testing.T) {
	const source = "task \"queue\" {\ndriver = \"fake\"\nephemeral_disk {}\n}"
	withCluster(t, 1, func(u user) {
		u.allowsPreviews(1)
		u.previews(0, "1", source)
		dir := filepath.Join(u.c.Clients[0].DataDir(), "client", "alloc")
		disk := launch.EphemeralDiskDir(filepath.Join(dir, u.job("review--1:queue").Allocations[0].ID), 0)
		seedDir{u, disk}.sh("touch rows")
		u.types(0, "namespace", "delete", "review--1")
		u.previews(0, "1", source)
		u.waits(time.Minute)
		seedDir{u, dir}.sh(`test -z "$(find . -name rows)"`)
	})
}

func TestOnlyPreviewsLeaveAFullDisk(t *testing.T) {
	const source = `
task "app" {
  driver       = "fake"
  kill_timeout = "5m"
  config { ignore_signal = true }
  ephemeral_disk {}
  volume "data" { destination = "/data" }
}`
	withCluster(t, 1, func(u user) {
		node := u.c.Clients[0]
		u.allowsPreviews(1)
		u.previews(0, "1", source)
		volume := u.onlyVolume()
		dir := filepath.Join(node.DataDir(), "client", "alloc")
		disk := launch.EphemeralDiskDir(filepath.Join(dir, u.job("review--1:app").Allocations[0].ID), 0)
		seedDir{u, disk}.sh("touch rows")
		u.runs(0, source, "-namespace", "staging")

		node.Disk.Fill(95)
		u.waits(15 * time.Second)
		if _, err := os.Stat(volume.dir); err == nil || node.Instances() != 1 {
			t.Fatalf("%d instances are left, and the volume's directory gives %v", node.Instances(), err)
		}
		seedDir{u, dir}.sh(`test -z "$(find . -name rows)"`)
		why := "deleted, because a disk of node " + node.Name + " was almost full"
		u.types(0, "namespace", "list")
		u.shows(why)
		u.types(1, "status", "review--1:app")
		u.complains(why)
		u.types(0, "status", "-namespace", "review--1")
		u.shows(why)

		node.Disk.Fill(50)
		u.waits(time.Minute)
		if node.Instances() != 1 {
			t.Fatal("the preview has come back by itself")
		}

		node.Disk.Fill(95)
		u.waits(5 * time.Second)
		u.previews(2, "1", source)
		u.shows("too full for previews")
		node.Disk.Fill(50)
		u.waits(time.Minute)
		u.types(0, "namespace", "list")
		u.shows("expires in")
		if node.Instances() != 2 {
			t.Fatal("the preview doesn't run although there is room")
		}

		node.Disk.Fill(95)
		u.comesToShow(why+"; run it again", "namespace", "status", "review--1")
		u.types(0, "namespace", "delete", "review--1")
		u.types(1, "namespace", "status", "review--1")
	})
}
