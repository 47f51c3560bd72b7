package command

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/internal/lib/seed"
	"cube/internal/test/tier"
)

const seededTask = `task "web" {
  driver = "fake"
  volume "data" {
    destination = "/data"
    seed        = "./data"
  }
}`

// seedDir is a checkout of a project, or a volume.
type seedDir struct {
	u   user
	dir string
}

func (d seedDir) write(name, content string) {
	d.u.t.Helper()
	name = filepath.Join(d.dir, name)
	err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(content), 0o644))
	if err != nil {
		d.u.t.Fatal(err)
	}
}

func (d seedDir) sh(script string) {
	d.u.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = d.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		d.u.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

func (d seedDir) run(code int, flags ...string) {
	d.u.t.Helper()
	d.u.types(code, append(append([]string{"run"}, flags...), filepath.Join(d.dir, "web.hcl"))...)
}

func (u user) onlyVolume() seedDir {
	u.t.Helper()
	u.waits(time.Minute)
	u.types(0, "volume", "list", "-t", "{{range .}}{{.Path}}{{end}}")
	return seedDir{u, strings.TrimSpace(u.stdout.String())}
}

func TestSeed(t *testing.T) {
	tier.Slow(t)
	withCluster(t, 1, func(u user) {
		mine, clone := seedDir{u, u.t.TempDir()}, seedDir{u, u.t.TempDir()}
		mine.write("web.hcl", seededTask)
		mine.sh(`mkdir -p data/empty; cd data; echo 1 >conf; echo 1 >old; printf 'db\n.env\n' >.gitignore
			git init -q ..; git add ..; git -c user.name=a -c user.email=a@b -c commit.gpgsign=false commit -qm a
			echo rows >db; echo PASSWORD=hunter2 >.env; echo 1 >upload; touch huge`)
		if err := os.Truncate(filepath.Join(mine.dir, "data/huge"), seed.MaxBytes+1); err != nil {
			u.t.Fatal(err)
		}
		mine.run(1)
		u.complains("cube volume import")
		mine.sh("rm data/huge")
		mine.run(0)
		volume := u.onlyVolume()
		volume.sh("diff -r . " + mine.dir + "/data")
		mine.sh("touch data/conf")
		mine.run(0)
		u.shows("No changes")

		// A colleague lacks the data, and has another umask.
		clone.sh("umask 077; git clone -q " + mine.dir + " .")
		clone.run(0)
		u.shows("No changes")
		clone.sh("echo 2 >data/conf; rm data/old")
		clone.run(1)
		u.complains("neither here nor in Git: .env, db, upload")
		mine.sh("echo 2 >data/conf; rm data/old; echo PASSWORD=hunter3 >data/.env")
		u.types(1, "task", "plan", filepath.Join(mine.dir, "web.hcl"))
		u.shows("seed/data/.env", "<sensitive>")
		mine.run(0)
		u.complains("not live: ./data", "with edits to .env, conf, old")
		volume.sh("diff -r . " + mine.dir + "/data")
		u.types(0, "task", "revert", "web", "1")
		volume.sh("grep 1 conf; test -f old")
		mine.sh("mv data away")
		mine.run(0)
		u.shows("No changes")

		// The volume outlives the job's history.
		u.types(0, "task", "stop", "-purge", "web")
		u.idles(2 * time.Hour)
		clone.run(1)
		u.complains("neither here nor in Git")
		clone.run(0, "-accept-loss", "data_web")
		volume.sh("grep 2 conf; test ! -e db")

		clone.write("web.hcl", strings.Replace(seededTask, "seed ", "subpath = \"empty\"\nseed ", 1))
		clone.run(1)
		u.complains("keep the subpath")
	})
}

func TestEditsToTheSeedOfChangedData(t *testing.T) {
	withCluster(t, 1, func(u user) {
		mine := seedDir{u, u.t.TempDir()}
		mine.write("web.hcl", seededTask)
		for _, content := range []string{"1", "2"} {
			mine.write("data/conf", content)
			mine.run(0)
		}
		volume := u.onlyVolume()
		volume.write("db-wal", "rows")
		mine.run(0)
		u.types(0, "task", "revert", "web", "1")
		u.complains("doesn't go back")
		mine.write("data/conf", "1") // It is in the job, but has not arrived.
		mine.run(1, "-accept-loss", "data_web")
		u.complains("your edits to conf", "web/web:/data/conf", "-accept-loss data_web/edit")
		mine.run(0, "-accept-loss", "data_web/edit")
		mine.run(0)
		u.shows("No changes")

		mine.write("data/conf", "3")
		mine.run(1)
		mine.write("web.hcl", strings.Replace(seededTask, "volume ",
			"artifact \"conf\" {\nsource = \"./data/conf\"\ndestination = \"/data/conf\"\n}\nvolume ", 1))
		mine.run(0)
		volume.sh("grep 2 conf; grep rows db-wal")
	})
}

func TestSkippingAnEditForgetsNoUploads(t *testing.T) {
	withCluster(t, 1, func(u user) {
		mine, ci := seedDir{u, u.t.TempDir()}, seedDir{u, u.t.TempDir()}
		mine.write("web.hcl", seededTask)
		mine.sh("mkdir -p data/uploads; echo 1 >data/conf; echo 1 >data/uploads/photo")
		mine.run(0)
		volume := u.onlyVolume()
		volume.write("pid", "1")
		ci.write("web.hcl", seededTask)
		ci.write("data/conf", "2")
		ci.run(0, "-accept-loss", "data_web/edit")
		mine.write("data/conf", "2")
		mine.run(0)
		volume.sh("rm pid")
		ci.run(1)
		u.complains("uploads/photo")
		mine.run(0)
		volume.sh("grep 2 conf; test -f uploads/photo")
	})
}

func TestFilesThatLeaveGitAreNotDeleted(t *testing.T) {
	withCluster(t, 1, func(u user) {
		const commit = "git add .; git -c user.name=a -c user.email=a@b -c commit.gpgsign=false commit -qm a"
		mine, ci := seedDir{u, u.t.TempDir()}, seedDir{u, u.t.TempDir()}
		mine.write("web.hcl", seededTask)
		mine.sh("mkdir -p data/uploads; echo 1 >data/conf; echo 1 >data/uploads/photo; git init -q; " + commit)
		mine.run(0)
		mine.sh("git rm -qr --cached data/uploads; echo uploads/ >.gitignore; " + commit)
		ci.sh("git clone -q " + mine.dir + " .")
		ci.run(0)
		u.shows("No changes")
		u.onlyVolume().sh("test -f uploads/photo")
	})
}

func TestEditsBesideALargeImport(t *testing.T) {
	withCluster(t, 1, func(u user) {
		mine := seedDir{u, u.t.TempDir()}
		mine.write("web.hcl", seededTask)
		mine.write("data/conf", "1")
		u.types(0, "volume", "import", "data_web", mine.dir+"/data")
		mine.sh("dd if=/dev/null of=data/huge bs=1048576 seek=600")
		mine.run(0)
		mine.run(0)
		u.shows("No changes")
		mine.write("data/conf", "2")
		mine.run(1)
		u.complains("your edits to conf.")
	})
}

func TestSeedStopsWritersThatWaitForTheirTurn(t *testing.T) {
	withCluster(t, 1, func(u user) {
		mine := seedDir{u, u.t.TempDir()}
		web := strings.Replace(seededTask, "seed ", "access = \"multi-writer\"\nseed ", 1)
		worker := strings.Replace(web, `"web" {`, `"worker" {
			count = 2
			depends_on "web" {}
			poststop "tidy" {
				command = "tidy"
				volumes = ["data"]
				config { run_for = "1s" }
			}`, 1)
		mine.write("web.hcl", "job \"app\" {\n"+web+"\n"+worker+"\n}")
		for _, content := range []string{"1", "2"} {
			mine.write("data/conf", content)
			mine.run(0)
		}
		u.onlyVolume().sh("grep 2 conf")
		u.types(0, "task", "timeline", "app")
		u.shows("is getting the files of a new version")
	})
}

func TestUntouchedSeedIsNoData(t *testing.T) {
	withCluster(t, 1, func(u user) {
		mine := seedDir{u, u.t.TempDir()}
		mine.write("web.hcl", strings.Replace(seededTask, "./data", "./data/conf", 1))
		mine.write("data/conf", "1")
		mine.run(0)
		volume := u.onlyVolume()
		mine.write("web.hcl", fakeTask("web"))
		for _, change := range []string{"printf 2 >conf", "printf 1 >conf; echo >upload"} {
			volume.sh(change)
			mine.run(1)
			u.complains("-accept-loss data_web")
		}
		volume.sh("rm upload")
		mine.run(0)
	})
}

func TestReaderStartsFirst(t *testing.T) {
	withCluster(t, 3, func(u user) {
		u.runs(0, `job "app" {
  task "proxy" {
    driver = "fake"
    count  = 2
    volume "certs" {
      destination = "/certs"
      read_only   = true
    }
  }
  task "renewer" {
    driver = "fake"
    depends_on "proxy" {}
    volume "certs" { destination = "/certs" }
    volume "again" {
      source      = "certs"
      destination = "/again"
      read_only   = true
    }
  }
}`)
		u.types(0, "volume", "list", "-t", "{{len .}} with {{range .}}{{.Hold}}{{end}}")
		u.shows("1 with 1 writer and 2 readers")
	})
}

func TestRevertToAnEmptySeedForgetsNoUploads(t *testing.T) {
	withCluster(t, 1, func(u user) {
		mine, ci := seedDir{u, u.t.TempDir()}, seedDir{u, u.t.TempDir()}
		mine.write("web.hcl", seededTask)
		mine.run(0)
		mine.sh("mkdir data; echo 1 >data/conf; echo 1 >data/photo")
		mine.run(0)
		u.types(0, "task", "revert", "web", "1")
		ci.write("web.hcl", seededTask)
		ci.write("data/conf", "2")
		ci.run(1)
		u.complains("neither here nor in Git: photo")
	})
}

func TestEditsThatNoProgramSeesReplaceNothing(t *testing.T) {
	withCluster(t, 1, func(u user) {
		mine := seedDir{u, u.t.TempDir()}
		task := strings.Replace(strings.Replace(seededTask, "./data", ".", 1), "volume ",
			"artifact \"conf\" {\nsource = \"./conf\"\ndestination = \"/data/conf\"\n}\nvolume ", 1)
		mine.write("web.hcl", task)
		mine.write("conf", "1")
		mine.run(0)
		volume := u.onlyVolume()
		mine.write("conf", "2")
		mine.run(0)
		volume.sh("grep 1 conf")
		volume.write("db", "rows")
		mine.write("web.hcl", task+"\n# edited")
		mine.run(0)
	})
}

func TestSQLiteAsSingleFileIsRefused(t *testing.T) {
	withCluster(t, 1, func(u user) {
		const database = "SQLite format 3\x00 and its pages"
		mine := seedDir{u, u.t.TempDir()}
		mount := func(destination, rest string) {
			mine.write("web.hcl", strings.NewReplacer(`"/data"`, destination, `seed        = "./data"`, rest).Replace(seededTask))
		}
		mine.write("app.db", database)
		mount(`"/app.db"`, `seed = "./app.db"`)
		mine.run(1)
		u.complains("Move it into a directory")
		mine.write("dir/app.db", database)
		mount(`"/app.db"`, `seed = "./dir"`+"\n"+`subpath = "app.db"`)
		mine.run(1)
		u.complains("Mount the directory that holds it")

		// The program makes a database of an empty file.
		mine.write("app.db", "")
		mount(`"/app.db"`, `seed = "./app.db"`)
		mine.run(0)
		u.complains("looks like a SQLite database")
		volume := u.onlyVolume()
		volume.write("app.db", database)
		mine.run(1)
		u.complains(`remove seed and set destination = "/sqlite"`)
		mount(`"/sqlite"`, "")
		mine.run(0, "-accept-loss", "data_web")
		u.onlyVolume().sh("grep -q pages app.db")
	})
}
