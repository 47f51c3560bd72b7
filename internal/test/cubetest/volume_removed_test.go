package cubetest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"cube/api"
	"cube/client/storage/volumestore"
	"cube/internal/test/memnet"
)

// TestAttackRemovedVolume replaces a volume with two of its subdirectories while an instance can still write to it.
func TestAttackRemovedVolume(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, outer := New(t, 1, 1), t.TempDir()
		n := c.Clients[0]
		restartWith := func(volumes ...volumestore.Block) {
			n.check(n.Stop())
			n.cfg.Client.Volumes = volumes
			n.Start()
			time.Sleep(time.Minute)
		}
		offers := func(want string, within time.Duration) {
			t.Helper()
			c.Eventually("the node offers "+want, within, func(ctx context.Context) error {
				volumes, _, err := c.Up().ListVolumes(ctx, api.Query{})
				var names []string
				for _, v := range volumes {
					if !v.Gone {
						names = append(names, v.Name)
					}
				}
				if fmt.Sprint(names) != want {
					return fmt.Errorf("got %v, %v", names, err)
				}
				return err
			})
		}
		c.NodesReady(1, time.Minute)
		restartWith(volumestore.Block{Name: "data", Path: outer})
		c.Submit(fakeTask("db", `volume "data" { destination = "/v" }`))
		c.Runs("db", 1, time.Minute)
		plain, planted := filepath.Join(outer, "plain"), filepath.Join(outer, "planted")
		n.check(os.Mkdir(plain, 0o700))
		n.check(os.Symlink(t.TempDir(), planted))

		restartWith(volumestore.Block{Name: "plain", Path: plain}, volumestore.Block{Name: "planted", Path: planted},
			volumestore.Block{Name: "unrelated", Path: t.TempDir()})
		c.Runs("db", 1, time.Minute)
		offers("[unrelated]", time.Second)

		c.Submit(fakeTask("db", "count = 0\n"+`volume "data" { destination = "/v" }`))
		offers("[plain unrelated]", 2*time.Minute)
	})
}
