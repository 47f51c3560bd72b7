package cubetest

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/memnet"
)

func TestRefusedImagesChangeNothing(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newImageCluster(t, 1)
		ofSize := func(kib int) *archivetest.Image { return archivetest.New(t, strings.Repeat("x", kib<<10)) }
		used := ofSize(300)
		for tag, image := range map[string]*archivetest.Image{"used": used, "small": ofSize(70), "large": ofSize(200)} {
			c.expect(c.push("default", tag, image), "")
		}
		c.Submit(imageTask("", `image = "cube.internal/web:used"`).Source)
		before, files := c.Runs("web", 1, time.Minute)[0], c.Servers[0].blobFiles()
		refused := func(err error, want ...string) {
			t.Helper()
			for _, part := range want {
				c.expect(err, part)
			}
			if now := c.Servers[0].blobFiles(); !slices.Equal(now, files) || strings.Contains(err.Error(), "\n") {
				t.Fatalf("want one line and the files %q, got %q and %q", files, err, now)
			}
		}

		refused(c.push("default", "huge", ofSize(500)), "the image store is full: 766.5 KiB of 1 MiB are in use",
			"565.5 KiB more are needed", "'cube image delete': web:large (201.7 KiB)", "web:small (71.7 KiB)")

		// The configuration is sent first, so no other blob of this image has been stored.
		flipped := archivetest.New(t, "app")
		flipped.Content[flipped.Digest()][10] ^= 1
		refused(c.push("default", "flipped", flipped), "expected "+flipped.Digest(),
			"got "+ociarchive.BlobOf(flipped.Content[flipped.Digest()]).Digest)

		// The CLI asks for a plan before it uploads the result of a build block.
		_, err := c.Up().PlanJobs(t.Context(), imageTask("", "build {}",
			api.BuiltImage{Job: "web", Task: "web", Digest: flipped.Digest(), Architecture: "s390x"}))
		refused(err, "web.hcl:2:1: the image is for s390x", `use build { platform = "linux/`+runtime.GOARCH+`" }`)

		time.Sleep(time.Minute)
		if after := c.Runs("web", 1, 0)[0]; after.ID != before.ID || after.Restarts != 0 {
			t.Errorf("the instance has changed from %+v to %+v", before, after)
		}
		c.expect(c.download(c.source("web", used), used), "")
		if images, _, err := c.Up().ListImages(t.Context(), api.Query{}); len(images) != 3 {
			t.Errorf("got %+v, %v, want the first three images", images, err)
		}
	})
}

func TestFullImageStoreIsAProblem(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, 1, func(a *Agent) {
			a.cfg.Server.ImageStoreSize = 1 << 20
			a.addWebhook(problemsOnly("ops"))
		})
		for _, size := range []int{2 << 20, 2 << 20, 1} {
			err := imageCluster{Cluster: c}.push("default", "1", archivetest.New(t, strings.Repeat("x", size)))
			status, _, _ := c.Up().ClusterStatus(t.Context(), api.Query{})
			if shown := strings.Contains(fmt.Sprint(status.Problems), "refuses uploads"); shown != (size > 1) {
				t.Errorf("after a push of %d bytes (%v), the problems are %+v", size, err, status.Problems)
			}
			time.Sleep(2 * time.Minute)
		}
		chat.accepts("ops", 0, "Error: default: The image store refuses uploads", "Resolved")
	})
}
