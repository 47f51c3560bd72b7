package command

import (
	"context"
	"crypto/rand"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"cube/api"
)

const rowsJob = `job "app" {
  together = true
  task "cache" { driver = "fake" }
  task "db" {
    driver = "fake"
    depends_on "cache" {}
    volume "rows" {
      source      = "rows"
      destination = "/rows"
    }
  }
}`

// cutUpload loses the last byte of each upload.
type cutUpload struct{ api.Cluster }

func (c cutUpload) UploadVolume(ctx context.Context, move string, r io.Reader, w api.WriteMeta) error {
	all, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return c.Cluster.UploadVolume(ctx, move, strings.NewReader(string(all[:len(all)-1])), w)
}

// onlyCopy returns a volume, whose file "a" must have the content.
func (u user) onlyCopy(name, content string) *api.VolumeView {
	u.t.Helper()
	all, _, err := u.c.Up().ListVolumes(u.t.Context(), api.Query{Prefix: name})
	if len(all) != 1 {
		u.t.Fatalf("%s has %d copies (%v)", name, len(all), err)
	}
	if got, err := os.ReadFile(all[0].Path + "/a"); string(got) != content {
		u.t.Fatalf("%s has %q (%v), want %q", name, got, err, content)
	}
	return all[0]
}

func TestVolumeImport(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	modified := time.Unix(1e9, 5000)
	if err := os.WriteFile(first+"/a", []byte("one"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(first+"/a", first+"/hard"); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/etc", first+"/soft"); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(first+"/a", modified, modified); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(first, 0o710); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(second+"/a", []byte("two"), 0o600); err != nil {
		t.Fatal(err)
	}
	withCluster(t, 3, func(u user) {
		cut := u.through(cutUpload{u.c.Up()})
		u.types(1, "volume", "import", "rows", first)
		u.complains("rows_myjob")
		u.types(1, "volume", "import", "rows_app", u.t.TempDir())
		u.complains("the source is empty")
		cut.types(1, "volume", "import", "rows_app", first)
		u.volumesAre()

		u.types(0, "volume", "import", "-node", "n2", "rows_app", first)
		u.types(0, "volume", "import", "more_app", second)
		u.types(0, "volume", "import", "shop:other_app", second)
		u.onlyCopy("other_app_shop", "two")
		u.runs(0, rowsJob)
		v := u.onlyCopy("rows_app", "one")
		if len(v.Claims) != 1 || u.onlyCopy("more_app", "two").NodeName != "n2" {
			u.t.Errorf("the job and its volumes are apart: %+v", v)
		}
		root, _ := os.Stat(v.Path)
		a, _ := os.Stat(v.Path + "/a")
		hard, _ := os.Stat(v.Path + "/hard")
		if soft, _ := os.Readlink(v.Path + "/soft"); soft != "/etc" || !os.SameFile(a, hard) || a.Mode() != 0o600 ||
			!a.ModTime().Equal(modified) || root.Mode().Perm() != 0o710 {
			u.t.Errorf("the copy differs: %v %v %q", root, a, soft)
		}

		u.types(1, "volume", "import", "rows", second)
		u.complains("-accept-loss rows_app")
		cut.types(1, "volume", "import", "-accept-loss", "rows_app", "rows", second)
		cut.complains("interrupted")
		if u.onlyCopy("rows_app", "one").Claims[0].Allocation != v.Claims[0].Allocation {
			u.t.Error("a failed import replaced the instance")
		}
		u.types(0, "volume", "import", "-accept-loss", "rows_app", "rows", second)
		u.shows("cube volume recover rows_app")
		u.onlyCopy("rows_app", "two")
		u.types(0, "volume", "recover", "-accept-loss", "rows_app", "rows")
		u.onlyCopy("rows_app", "one")
	})
}

func TestAbandonedImportUnlocksTheVolume(t *testing.T) {
	withCluster(t, 1, func(u user) {
		if _, err := u.c.Up().ImportVolume(u.t.Context(), "rows_app", api.VolumeLocation{},
			api.WriteMeta{}); err != nil {
			u.t.Fatal(err)
		}
		u.idles(2 * time.Minute)
		u.runs(0, rowsJob)
	})
}

func TestExternalVolumeNeedsConsentOnce(t *testing.T) {
	withCluster(t, 1, func(u user) {
		missing := "missing-" + strings.ToLower(rand.Text())
		d := seedDir{u, u.t.TempDir()}
		d.write("compose.yaml", "{name: app, services: {db: {image: a, volumes: ['rows:/rows']}}, "+
			"volumes: {rows: {external: true, name: "+missing+"}}}")
		u.types(1, "run", d.dir)
		u.complains("-accept-loss " + missing + "_app\n")
		u.types(0, "run", "-detach", "-accept-loss", missing+"_app", d.dir)
		u.types(0, "run", "-detach", d.dir)
		u.types(0, "stop", "-purge", "app")

		// The cluster has no Docker, so a task file has to stand in for the project until the volume is in use.
		d.write("app.hcl", strings.ReplaceAll(rowsJob, `= "rows"`, `= "`+missing+`"`))
		u.types(0, "run", d.dir+"/app.hcl")
		u.types(0, "stop", "-purge", "app")
		u.types(0, "run", "-detach", d.dir)
	})
}
