package command

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client"
)

// shop is an app with a database, a worker and a nightly job. Its web task gets the given lines. The worker stays at
// version 2, so that a failure of web doesn't catch it halfway.
func shop(version string, web ...string) string {
	const env = "env = { VERSION = %q }"
	site := []string{"count = 2", fmt.Sprintf(env, version), `port "http" {}`,
		`route "shop.example.com" { tls = "off" }`}
	worker := fakeTask("worker", fmt.Sprintf(env, min(version, "2")))
	return hclBlock(`job "shop"`, fakeTask("db"), fakeTask("web", append(site, web...)...), worker) +
		hclBlock(`job "nightly"`, batchType, `periodic { crons = ["30 2 * * *"] }`, fakeTask("report"))
}

// crashOutput is what Node.js writes when it can't start: the error, a long stack trace, and npm's complaints.
func crashOutput() string {
	text := "> shop@1.0.0 start\nrelation \"orders\" is gone\n"
	for i := range 150 {
		text += fmt.Sprintf("    at step%d (/app/node_modules/pg/lib/client.js:%d:17)\n", i, i)
	}
	return text + "\nNode.js v22.1.0\nnpm error Lifecycle script `start` failed with error:\nnpm error code 1\n"
}

// The final screens of a first run, a change, no change, a failed migration, a failed rollout and Ctrl-C.
func TestRunScreens(t *testing.T) {
	for _, columns := range []int{0, 40, 80} {
		withCluster(t, 1, func(u user) {
			u.c.Clients[0].RestartWith(func(cfg *client.Config) {
				cfg.EdgeProcess = publicEdge{}
				cfg.Machine = smallMachine{} // The host's available memory would set the pace of the updates.
			})
			u.idles(time.Minute)
			u = u.through(onLogs{u.c.Up(), func(context.Context, string, api.LogRequest) (io.ReadCloser, error) {
				return io.NopCloser(strings.NewReader(crashOutput())), nil
			}})
			u.columns, u.rows = columns, 24
			var all strings.Builder
			run := func(code int, title, source string) {
				u.runs(code, source)
				lines := strings.Split(strings.TrimSpace(u.stdout.String()), "\n")
				if columns > 0 {
					lines = u.screen()
				}
				fmt.Fprintf(&all, "# %s\n%s\n\n", title, strings.Join(lines, "\n"))
			}
			begun := time.Now()
			u.meta.Now = func() time.Time { return begun.Truncate(24 * time.Hour).UTC() } // Times vary from run to run.
			run(0, "first run", shop("1"))
			run(0, "change", shop("2"))
			run(0, "no change", shop("2"))
			run(2, "failed migration", shop("3", exits3, `release { args = ["migrate"] }`))
			u.idles(time.Minute)
			run(2, "failed rollout", shop("4", crashLoop))
			u.idles(time.Minute)
			run(2, "failed rollout without a revert", shop("5", crashLoop, staysFailed))
			u.idles(time.Minute)
			time.AfterFunc(3*time.Second, u.interrupt)
			run(0, "Ctrl-C", shop("6", `config { start_delay = "1m" }`))
			goldenRun(t, fmt.Sprintf("run_screens_%d", columns), all.String())
		})
	}
}

func TestStatusFitsOnAScreen(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.c.Clients[0].RestartWith(func(cfg *client.Config) { cfg.EdgeProcess = publicEdge{} })
		u.idles(time.Minute)
		home := seedDir{u, t.TempDir()}
		for _, version := range []string{"1", "2"} {
			home.write("cube.hcl", shop(version))
			home.sh("git init -q; " + commitAll + "'Sell teapot " + version + "'")
			u.types(0, "run", home.dir)
		}
		u.columns, u.rows = 80, 24
		u.types(0, "status")
		u.shows("http://shop.example.com")
		u.types(0, "status", "shop")
		u.shows("http://shop.example.com", "Sell teapot 2", "shop/worker[0]")
		if lines := u.screen(); len(lines) > 15 {
			t.Errorf("the status has %d lines:\n%s", len(lines), strings.Join(lines, "\n"))
		}
		u.columns = 0
		u.types(0, "stop", "shop/worker")
		u.types(0, "status", "shop")
		u.shows("Scaled to 0 = worker")
	})
}

func TestRunRefusesBeforeItBuilds(t *testing.T) {
	withCluster(t, 1, func(u user) {
		const volume = `volume "data" { destination = "/data" }`
		u.runs(0, fakeTask("db", volume))
		write := func(path, text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write(u.c.Clients[0].DataDir()+"/client/volumes/data_db/rows", "1")
		u.idles(time.Minute)
		dir := t.TempDir()
		write(filepath.Join(dir, "Dockerfile"), "FROM scratch\n")
		u.env["DOCKER_HOST"] = "unix://" + filepath.Join(dir, "no.sock")
		const built = "task \"web\" {\nbuild {}\n}\n"
		for source, want := range map[string]string{
			"task \"web\" {\nbuild {}\nenv = { KEY = secret(\"key\") }\n}":   "cube secret set key",
			built + "task \"worker\" {\nbuild { dockerfile = \"Other\" }\n}": "file not found",
			built + fakeTask("db"): "-accept-loss data_db",
			built + taskWithPort("sql", "to = 5432; static = 5432; public = true", ""): "-accept-public 5432",
		} {
			file := filepath.Join(dir, "cube.hcl")
			write(file, source)
			u.types(1, "run", file)
			u.complains(want)
			if strings.Contains(u.stderr.String(), "Building") {
				t.Errorf("it has built first:\n%s", &u.stderr)
			}
		}
	})
}
