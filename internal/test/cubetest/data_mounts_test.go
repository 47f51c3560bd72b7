package cubetest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

func TestWriterStaysWithItsHostPath(t *testing.T) {
	replay(t, func(o *operator, _ *app) {
		file := filepath.Join(o.dir, "shop.hcl")
		source := fakeTask("shop", `config { host_paths = ["/srv/shop:/data"] }`)
		o.Servers[0].check(os.WriteFile(file, []byte(source), 0o600))
		o.must("run " + file)
		home := func() *Agent { return o.named(o.Runs("shop", 1, 3*time.Minute)[0].NodeName) }
		first := home()
		o.must("node drain -detach " + first.Name)
		o.shows("status shop", "where it has written to /srv/shop")
		o.refuses("volume release /srv/shop", "-accept-loss /srv/shop")
		o.refuses("volume release /srv/other", "no instance is bound")
		o.must("volume release /srv/shop")
		o.pause(30)
		second := home()
		if second == first {
			o.fail("shop has not left %s", first.Name)
		}

		o.lose(second)
		o.shows("status shop", "cube node recover "+second.Name)
		o.refuses("node recover "+second.Name, "-accept-loss /srv/shop")
		o.must("node recover " + second.Name)
		if home() == second {
			o.fail("shop has not left %s", second.Name)
		}
	})
}

func TestOnlyAMountOverFilesNeedsConsent(t *testing.T) {
	withImageVolumes(t, func(c *volumeImages) {
		c.deploys(dbTaskOf("plain:1", outerVolume))
		var dir string
		c.locked(func() { dir = c.mounts[0][0].Path })
		n := c.Clients[0]
		n.check(os.MkdirAll(filepath.Join(dir, "uploads", "empty"), 0o700))
		n.check(os.WriteFile(filepath.Join(dir, "file"), []byte("rows"), 0o600))
		n.check(os.Symlink(t.TempDir(), filepath.Join(dir, "link")))
		scratch := func(name string) string {
			return dbTaskOf("plain:1", outerVolume, fmt.Sprintf(`ephemeral_disk { destination = "/pg/%s" }`, name))
		}
		for _, name := range []string{"uploads", "file", "link"} {
			c.refuses(scratch(name), "would hide the files")
		}
		c.deploys(scratch("missing"))
		c.deploys(scratch("uploads/empty"))
		c.deploys(scratch("uploads"), "data_db")
	})
}

func TestWriterPerTaskNeverHasTwoInstances(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 1)
		const volume = "volume \"data\" {\ndestination = \"/data\"\naccess = \"writer-per-task\"\n}"
		source := "job \"app\" {\ntogether = true\n" + fakeTask("helper", volume) +
			fakeTask("db", volume, `kill_timeout = "20s"`, "config { ignore_signal = true }") + "}"
		c.Submit(source)
		c.Runs("app", 2, time.Minute)
		_, err := c.Up().ScaleJob(t.Context(), "app", api.ScaleRequest{Task: "db", Count: 2}, api.WriteMeta{})
		WantCode(t, err, api.CodeInvalid)

		c.Submit(strings.Replace(source, `"db"`, `"sql"`, 1))
		c.Eventually("the renamed task runs", 2*time.Minute, func(context.Context) error {
			if n := c.Clients[0].Instances(); n > 2 {
				t.Fatalf("%d instances run", n)
			}
			return c.deployed("app", 2)
		})
	})
}

func TestSidecarKeepsSeeingItsVolume(t *testing.T) {
	withImageVolumes(t, func(c *volumeImages) {
		c.deploys(dbTaskOf("plain:1", outerVolume, `sidecar "s" { volumes = ["data"] }`))
		c.refuses(dbTaskOf("plain:1", outerVolume, `sidecar "s" {}`), "would no longer find the data")
		c.deploys(dbTaskOf("plain:1", outerVolume))
	})
}

func TestVolumeDoesNotMoveAwayFromAHostPath(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.consents = true
		o.must(o.edit(db, func(f *taskFile) { f.inner = "host" }))
		first := o.machineOf("db")
		move := "volume move db-data_db -from " + first.Name + " -to " + machineAfter(first.Name)
		release := "volume release -node " + first.Name + " /srv/db"
		o.refuses(move, release)
		o.must(release)
		o.must(move)
		o.lose(first)
		if s := o.enter(move); !db.settled || s.suggestions() != nil {
			o.fail("db doesn't run, or the advice is about a copy that has left: %s", s.err)
		}
	}, variety{nested: true}.apply)
}

func TestRenamedJobIsAskedAboutItsHostPath(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		o.consents = true
		o.must("stop -purge db")
		rename := o.edit(o.apps[0], func(f *taskFile) { f.job = "db2" })
		o.refuses(rename, "-accept-loss /srv/db")
		o.must(rename)
		o.consents = false
		o.must("stop -purge db2")
		o.must(rename)
	}, variety{nested: true, onHost: true}.apply)
}

func TestNoAdviceMovesAnInstanceThatLacksADirectory(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		o.consents = true
		o.must(o.edit(db, func(f *taskFile) { f.inner = "volume" }))
		o.must(o.edit(db, func(f *taskFile) { f.destination, f.count = "", 2 }))
		o.must(o.edit(db, func(f *taskFile) { f.destination = "/data" }) + " -detach")
		o.shows("status db", "lower the count")
	}, variety{nested: true}.apply, func(o *operator) { o.hosts = []string{"n1"} })
}

func TestHelpersComeAndGoWithoutConsent(t *testing.T) {
	tier.Slow(t)
	withImageVolumes(t, func(c *volumeImages) {
		task := func(name, source, destination, access string) string {
			return fakeTask(name,
				fmt.Sprintf("volume %q {\ndestination = %q\naccess = %q\n}", source, destination, access))
		}
		job := func(tasks ...string) string { return "job \"db\" {\ntogether = true\n" + strings.Join(tasks, "") + "}" }
		db := task("db", "data", "/pg", api.AccessWriterPerTask)
		for _, access := range []string{api.AccessMultiReader, api.AccessWriterPerTask} {
			helper := task("helper", "data", "/source", access)
			c.deploys(job(db, helper))
			c.refuses(job(task("sql", "other", "/pg", api.AccessWriterPerTask), helper), "data_db")
			c.refuses(job(task("sql", "data", "/elsewhere", api.AccessWriterPerTask), helper), "data_db")
			c.deploys(job(db))
			c.deploys(job(db, task("cache", "cache", "/source", api.AccessSingleWriter)))
			c.deploys(job(db, helper), "cache_db")
		}
		c.refuses(job(db, task("helper", "data", "/moved", api.AccessWriterPerTask)), "data_db")
		c.refuses(job(fakeTask("web")), "data_db")
	})
}

func TestTaskGetsItsEarlierNameBack(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db := o.apps[0]
		for _, edit := range []string{"db2 v", "db v", "db2 v", "db2 v2", "db v2"} {
			o.must(o.edit(db, func(f *taskFile) { f.task, f.edit, _ = strings.Cut(edit, " ") }))
		}
		o.refuses(o.edit(db, func(f *taskFile) { f.task, f.destination = "db2", "/elsewhere" }), "-accept-loss db-data")
	}, func(o *operator) { o.hosts = []string{"n1"} })
}

func TestRetiredJobBlocksNoOtherInItsDirectory(t *testing.T) {
	replay(t, func(o *operator, _ *app) {
		dir := filepath.Join(o.dir, "stack")
		save := func(name, text string) {
			o.Servers[0].check(os.MkdirAll(dir, 0o700))
			o.Servers[0].check(os.WriteFile(filepath.Join(dir, name+".hcl"), []byte(text), 0o600))
		}
		o.consents = false
		save("web", fakeTask("web"))
		save("cache", writingTask("cache", "", ""))
		o.must("run " + dir)
		o.Servers[0].check(os.Remove(filepath.Join(dir, "cache.hcl")))
		save("search", writingTask("search", "", ""))
		o.refuses("run -prune "+dir, "volume handover cache_cache search")
		o.must("stop cache")
		save("web", writingTask("web", "", ""))
		o.must("run -prune " + dir)
	})
}

func TestConsoleDoesNotHideTheRenameOfAJob(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		oneOffs{o.Cluster, o.qualified("db")}.open(api.ConsoleRequest{})
		o.refuses(o.edit(o.apps[0], func(f *taskFile) { f.job = "db2" }), "-accept-loss /srv/db")
		file, source := filepath.Join(o.dir, "other.hcl"), fakeTask("other", `config { host_paths = ["/srv/db:/x"] }`)
		o.Servers[0].check(os.WriteFile(file, []byte(source), 0o600))
		o.shows("task plan "+file, `which job "db" has also written to on `+o.machineOf("db").Name)
	}, variety{nested: true, onHost: true}.apply)
}

func TestSQLiteOnAHostPathIsRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "orders")
	if err := os.WriteFile(file, []byte("SQLite format 3\x00 and its pages"), 0o600); err != nil {
		t.Fatal(err)
	}
	withOperator(t, 1, func(o *operator) {
		o.refuses(o.rewritten(o.apps[0], "/srv/db:", file+":"), "is a SQLite database")
	}, variety{nested: true, onHost: true}.apply)
}
