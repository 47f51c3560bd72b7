package command

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestComposeProjectsStayApart(t *testing.T) {
	withCluster(t, 0, func(u user) {
		home := u.t.TempDir()
		run := func(code int, name, volume, network string) {
			u.t.Helper()
			d := seedDir{u, filepath.Join(home, name)}
			d.write("compose.yaml", "{name: "+name+", services: {a: {image: a, volumes: ['db:/db']}}, "+
				"volumes: {db: {"+volume+"}}, networks: {default: {"+network+"}}}")
			u.types(code, "run", "-detach", d.dir)
		}
		run(0, "my_app", "", "name: proxy")
		run(0, "my_app", "", "name: proxy")
		u.types(1, "task", "scale", "my-app", "2")
		u.complains("corrupts a database", "x-cube: {multi_writer: [/db]}")
		run(1, "my-app", "", "")
		u.complains("belongs to the Compose project my_app")
		run(1, "other", "name: my_app_db, external: true", "")
		u.complains(`compose.yaml:1: volumes.db: job "my-app" also has the volume my_app_db`)
		run(1, "other", "", "name: proxy")
		u.complains("networks.default", "docker network create proxy")
		run(0, "other", "name: db", "name: private")

		stranger := seedDir{u, u.t.TempDir()}
		stranger.write("compose.yaml", "{name: other, services: {wiki: {image: wiki}}}")
		u.types(1, "run", stranger.dir)
		u.complains("no service in common")

		u.runs(0, fakeTask("web"), "-detach")
		run(1, "web", "", "")
		u.follows("first run")
		run(0, "web", "", "")
	})
}

func TestFirstRunWithProxyLabelsSaysWhatMakesRoutes(t *testing.T) {
	withCluster(t, 0, func(u user) {
		d := seedDir{u, u.t.TempDir()}
		for _, run := range []struct {
			project, label string
			hints          int
		}{
			{"wiki", "traefik.enable=true", 1},
			{"wiki", "traefik.enable=true", 0},
			{"wiki", "traefik.docker.network=proxy", 0},
			{"shop", "team=shop", 0},
			{"shop", "traefik.enable=true", 1},
		} {
			service := "{image: a, labels: [" + run.label + "]}"
			d.write("compose.yaml", "{name: "+run.project+", services: {a: "+service+", b: "+service+"}}")
			u.types(0, "run", "-detach", d.dir)
			if got := u.stderr.String(); strings.Count(got, "x-cube") != run.hints {
				u.t.Errorf("%+v: got %q", run, got)
			}
		}
	})
}

const commitAll = "git add .; git -c user.name=a -c user.email=a@b -c commit.gpgsign=false commit -qm "

func TestProjectKnowsItsOrigin(t *testing.T) {
	withCluster(t, 0, func(u user) {
		home := seedDir{u, u.t.TempDir()}
		run := func(code int, dir string, flags ...string) {
			u.t.Helper()
			u.types(code, append(append([]string{"run", "-detach"}, flags...), filepath.Join(home.dir, dir))...)
		}
		for _, name := range []string{"shop", "blog"} {
			home.write(name+"/deploy/compose.yaml", "services: {db: {image: db}}")
			home.sh("cd " + name + "; git init -q; git remote add origin git@example.com:acme/" + name + ".git; " +
				commitAll + name)
		}
		run(0, "shop/deploy")
		run(1, "blog/deploy")
		u.complains("project in acme/shop/deploy, but this is acme/blog/deploy")
		u.t.Chdir(home.dir + "/blog/deploy")
		u.types(1, "stop", "-yes")
		u.complains("belongs to the project in acme/shop/deploy")

		home.sh(`git clone -q shop ci; git -C ci remote set-url origin https://ci:token@example.com/acme/shop
			git clone -q shop fork; git -C fork remote set-url origin git@example.com:bob/shop.git`)
		run(0, "ci/deploy")
		run(1, "fork/deploy")
		run(0, "blog/deploy", "-accept-loss", "deploy/origin")
		run(0, "blog/deploy")

		home.write("wiki/compose.yaml", "services: {db: {image: db}}")
		run(0, "wiki")
		home.sh("mkdir srv; cp -r wiki srv")
		run(1, "srv/wiki")
		u.types(0, "stop", "-detach", "wiki")
		run(1, "srv/wiki")
	})
}

func TestProjectsDoNotSplitWhatTheyShare(t *testing.T) {
	withCluster(t, 0, func(u user) {
		home := seedDir{u, u.t.TempDir()}
		home.write("media/film", "1")
		run := func(code int, name, mounts string, flags ...string) {
			u.t.Helper()
			home.write(name+"/compose.yaml", "services: {a: {image: a, volumes: ["+mounts+"]}}")
			flags = append(flags, "-detach", "-allow-read", home.dir+"/media", home.dir+"/"+name)
			u.types(code, append([]string{"run"}, flags...)...)
		}
		run(0, "player", "'../media:/media:ro'")
		run(0, "indexer", "'../media:/media:ro'")
		run(1, "fetcher", "'../media:/media'")
		u.complains("also mounts ../media", "absolute path in both")
		run(1, "fetcher", "'"+home.dir+"/media/new:/media'")
		u.complains("absolute path in both")
		run(0, "fetcher", "'../media:/media'", "-accept-loss", "fetcher/split")
		run(0, "fetcher", "'../media:/media'")
		run(1, "mixed", "'"+home.dir+"/mixed/data:/data', './data/cache:/cache'")
		u.complains("./data/cache would be a copy")
	})
}

func TestComposeFileAloneMakesAProject(t *testing.T) {
	withCluster(t, 0, func(u user) {
		d := seedDir{u, u.t.TempDir()}
		d.write("base.yaml", "{name: shop, services: {a: {image: a, security_opt: ['seccomp:./profile.json']}}}")
		d.write("profile.json", `{"defaultAction": "SCMP_ACT_ALLOW"}`)
		d.write("prod.yaml", "services: {b: {image: b, environment: [MAYBE]}}")
		d.write(".env", "COMPOSE_FILE=base.yaml:prod.yaml")
		u.t.Chdir(d.dir)
		u.types(0, "run", "-detach", "-accept-host-access", "shop")
		if j := u.job("shop").Job; len(j.Tasks) != 2 || !strings.Contains(fmt.Sprint(j.Tasks[0].Config), "SCMP_ACT") {
			u.t.Errorf("got %+v", j.Tasks[0])
		}
	})
}

func TestCommandsFindTheDirectorysJob(t *testing.T) {
	withCluster(t, 0, func(u user) {
		d := seedDir{u, filepath.Join(u.t.TempDir(), "my_shop")}
		d.write("compose.yaml", "services: {php_fpm: {image: '${IMAGE:?}'}, db: {image: db}}")
		u.t.Chdir(d.dir)
		u.types(0, "run", "-detach", "-var", "IMAGE=php")
		count := func(job, task string, want int) {
			u.t.Helper()
			if got := u.job(job).Job.Task(task).Count; got != want {
				u.t.Errorf("%s/%s has count %d, want %d", job, task, got, want)
			}
		}
		u.types(0, "scale", "-detach", "php_fpm=3")
		count("my-shop", "php-fpm", 3)
		u.types(0, "stop", "-detach", "php_fpm")
		count("my-shop", "php-fpm", 0)
		d.write("nightly.hcl", fakeTask("nightly"))
		u.types(1, "logs", "web")
		u.complains("job has db, php-fpm")

		u.runs(0, fakeTask("db"), "-detach")
		u.types(1, "stop", "db")
		u.complains("my-shop/db, default:db")
		u.types(0, "stop", "-detach", "default:db")
		u.types(1, "stop", "db")
		u.types(1, "stop")
		u.complains(`this would stop job "my-shop"`, "-yes")
		u.types(1, "restart")
		u.complains(`this would restart job "my-shop"`)
		count("my-shop", "db", 1)
		u.types(0, "stop", "-yes", "-detach")
		if !u.job("my-shop").Job.Stopped {
			u.t.Error("the job is not stopped")
		}

		d = seedDir{u, u.t.TempDir()}
		d.write("cube.hcl", `variable "image" {}
			job "blog" {
			  task "web" { image = var.image }
			  task "worker" { image = var.image }
			}`)
		u.t.Chdir(d.dir)
		u.types(0, "run", "-detach", "-var", "image=blog")
		u.types(0, "scale", "-detach", "worker", "2")
		count("blog", "worker", 2)
	})
}

func TestScheduledServiceKeepsToItsOwnJob(t *testing.T) {
	withCluster(t, 0, func(u user) {
		d := seedDir{u, u.t.TempDir()}
		d.write("compose.yaml", "{name: shop, services: {a: {image: a}, daily: {image: a, x-cube: {schedule: '@daily'}}}}")
		u.t.Chdir(d.dir)
		u.runs(0, fakeTask("shop-daily"), "-detach")
		u.runs(0, fakeTask("shop-search"), "-detach")
		u.types(1, "run", "-detach")
		u.complains(`would become job "shop-daily"`)
		u.types(0, "stop", "-purge", "shop-daily")
		u.types(0, "run", "-detach")

		u.types(0, "stop", "daily")
		if !u.job("shop-daily").Job.Stopped || u.job("shop").Job.Stopped {
			u.t.Error("want the service's name to stop only its schedule")
		}
		u.types(0, "stop", "-yes")
		if u.job("shop-search").Job.Stopped {
			u.t.Error("stopping the project has stopped a job with a similar name")
		}
	})
}
