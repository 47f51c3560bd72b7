package command

import (
	"strings"
	"testing"
)

func TestComposeProjectsStayApart(t *testing.T) {
	withCluster(t, 0, func(u user) {
		run := func(code int, name, volume, network string) {
			u.t.Helper()
			d := seedDir{u, u.t.TempDir()}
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
