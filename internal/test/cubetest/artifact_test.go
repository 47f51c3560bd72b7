package cubetest

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

func (c imageCluster) pushArtifact(content string) api.BuiltImage {
	file := filepath.Join(c.t.TempDir(), "app")
	c.expect(os.WriteFile(file, []byte(content), 0o600), "")
	archive, err := ociarchive.PackArtifact(c.t.Context(), file, nil)
	c.expect(err, "")
	defer archive.Close()
	image := &archivetest.Image{Content: map[string][]byte{}}
	image.ImageManifest, err = archive.Manifest(nil)
	c.expect(err, "")
	for _, b := range image.Blobs() {
		r, err := archive.Open(b.Digest)
		c.expect(err, "")
		image.Content[b.Digest], err = io.ReadAll(r)
		c.expect(err, "")
	}
	c.expect(c.push("default", "", image), "")
	return api.BuiltImage{Job: "web", Task: "web", Artifact: "app", Digest: image.Digest()}
}

func TestArtifactFromUploadToCleanup(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		const block = `artifact "app" { source = "./app" }`
		c := newImageCluster(t, 1)
		c.expect(c.submit(imageTask("", block)), `"./app" is a local path`)
		built := c.pushArtifact("code")
		c.expect(c.submit(imageTask("", block, built)), "")
		c.Runs("web", 1, time.Minute)
		config, _ := c.starts.Load("web")
		mount := config.(*driver.Config).Volumes[0]
		content, err := os.ReadFile(mount.Path)
		if string(content) != "code" || !mount.ReadOnly || mount.Destination != "/artifacts/app" {
			t.Fatalf("%+v has %q, %v", mount, content, err)
		}

		// The web UI can edit the job without the file.
		c.expect(c.submit(imageTask("", block+"\ncount = 2")), "")
		c.expect(c.submit(imageTask("", `artifact "app" { source = "./other" }`)), "is a local path")
		built.Job = api.QualifiedName("shop", "web")
		c.expect(c.submit(imageTask("shop", block, built)), "has not been uploaded to namespace shop")
		removal := api.ImageRemoval{Namespace: "default", Image: built.Digest}
		c.expect(c.Up().DeleteImage(t.Context(), removal, api.WriteMeta{}), "in use")

		c.expect(c.submit(imageTask("", "")), "")
		time.Sleep(15 * time.Minute)
		_, err = os.Stat(mount.Path)
		c.expect(err, "") // A rollback may need it.
		_, err = c.Up().StopJob(t.Context(), "web", api.StopRequest{}, api.WriteMeta{})
		c.expect(err, "")
		time.Sleep(time.Minute)
		c.expect(c.Up().PurgeJob(t.Context(), "web", api.WriteMeta{}), "")
		time.Sleep(15 * time.Minute)
		_, err = os.Stat(mount.Path)
		c.expect(err, "no such file")
	})
}
