package cubetest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"cube/agent/config"
	"cube/api"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// TestRevertAfterAMonth reverts to the oldest of the ten retained versions. Its image has no tag, so only that version
// keeps the image in the store.
func TestRevertAfterAMonth(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := newImageCluster(t, 1, func(s *config.Server) {
			s.ImageStoreSize = 10 << 20
			s.RaftMultiplier = 10 // Fewer timers make the month cheaper to simulate.
		})
		images := map[int]*archivetest.Image{}
		for version := 1; version <= 11; version++ {
			image := archivetest.New(t, "base", fmt.Sprint("version ", version))
			images[version] = image
			c.expect(c.push("default", "", image), "")
			c.expect(c.submit(imageTask("", "build {}",
				api.BuiltImage{Job: "web", Task: "web", Digest: image.Digest()})), "")
			c.source("web", image)
			time.Sleep(time.Minute) // Let the deployment finish.
		}

		// Only the server runs during the month, because heartbeats take long to simulate. In the short test, the
		// server is also off for all but two hours.
		c.Clients[0].Crash()
		time.Sleep(tier.Size(2*time.Hour, 30*24*time.Hour))
		if !tier.Long {
			c.powerOff(30)
		}
		c.Clients[0].Return()
		time.Sleep(10 * time.Minute)
		c.NodesReady(1, time.Minute)
		c.awaitFiles(1+2*10, 0) // The cleanup has removed the configuration and the top layer of version 1.

		_, err := c.Up().RevertJob(t.Context(), "web", api.RevertRequest{To: "2"}, api.WriteMeta{})
		c.expect(err, "")
		c.expect(c.download(c.source("web", images[2]), images[2]), "")
		c.Eventually("version 12 has taken over", time.Minute, func(context.Context) error {
			if running := c.Runs("web", 1, time.Minute); running[0].JobVersion != 12 {
				return fmt.Errorf("version %d is running", running[0].JobVersion)
			}
			return nil
		})
	})
}
