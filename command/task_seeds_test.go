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
	"cube/internal/tier"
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
		volume.write("db", "more rows")
		clone.sh("echo 2 >data/conf; rm data/old")
		clone.run(0)
		volume.sh("grep 2 conf; grep more db; grep hunter2 .env; test -f upload -a -d empty -a ! -e old")
		u.types(0, "task", "revert", "web", "1")
		volume.sh("grep 1 conf; grep more db; test -f old")

		mine.sh("echo 3 >data/conf; echo PASSWORD=hunter3 >data/.env; rm data/db data/upload")
		u.types(1, "task", "plan", filepath.Join(mine.dir, "web.hcl"))
		u.shows("seed/data/.env", "<sensitive>")
		volume.write("conf", "the program's")
		u.neverShows("-accept-loss")
		u.types(1, "task", "plan", filepath.Join(mine.dir, "web.hcl"))
		u.shows("Needs -accept-loss data_web", ": conf.")
		mine.run(1)
		u.complains(": conf.", "-accept-loss data_web")
		if version := u.job("web").Job.Version; version != 3 {
			u.t.Errorf("the refused run has made version %d", version)
		}
		mine.run(0, "-accept-loss", "data_web")
		volume.sh("grep 3 conf; grep program conf.cube-old; grep hunter3 .env; grep more db; test ! -e upload")

		mine.sh("mv data away")
		mine.run(0)
		u.shows("No changes")
		u.complains("keeps its files")

		// The volume outlives the job's history.
		u.types(0, "task", "stop", "-purge", "web")
		u.idles(2 * time.Hour)
		mine.sh("mv away data; echo 4 >data/conf")
		mine.run(0)
		volume.sh("grep 4 conf; grep more db")

		mine.write("web.hcl", strings.Replace(seededTask, "seed ", "subpath = \"empty\"\nseed ", 1))
		mine.run(1)
		u.complains("keep the subpath")

		u.types(0, "volume", "import", "-accept-loss", "data_web", "data_web", clone.dir+"/data")
		clone.sh("echo 5 >data/conf")
		clone.run(0)
		u.shows("No changes")
		volume.sh("grep 2 conf; test ! -e db")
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
