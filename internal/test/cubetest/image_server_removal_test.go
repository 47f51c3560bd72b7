package cubetest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"cube/api"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/memnet"
)

// loseImages restarts a server without its blobs. The server can't store any until the returned file is removed.
func (c imageCluster) loseImages(s *Agent) (obstacle string) {
	c.t.Helper()
	obstacle = filepath.Join(s.cfg.DataDir, "server", "images")
	c.expect(s.Stop(), "")
	c.expect(os.RemoveAll(obstacle), "")
	c.expect(os.WriteFile(obstacle, nil, 0o600), "")
	s.Start()
	time.Sleep(time.Minute) // virtual time, in which the servers elect a leader and see each other as alive
	return obstacle
}

func TestServerWithLastCopyCannotLeave(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newImageCluster(t, 2)
		staying, leaving := c.Servers[0], c.Servers[1]
		image := archivetest.New(t, "base", "app")
		c.expect(c.push("default", "1", image), "")
		obstacle := c.loseImages(staying)

		const refusal = "server s2 may have the last copy of image"
		c.expect(leaving.API().Leave(t.Context()), refusal)
		c.expect(staying.API().RemovePeer(t.Context(), leaving.ServerID(), api.ServerRemoval{}, api.WriteMeta{}),
			refusal)

		c.expect(os.Remove(obstacle), "")
		c.Eventually("s1 has copied the image", 5*time.Minute, func(ctx context.Context) error {
			if images, _, err := staying.API().ListImages(ctx, api.Query{}); err != nil || images[0].Incomplete {
				return fmt.Errorf("not yet (%v)", err)
			}
			return nil
		})
		c.expect(leaving.API().Leave(t.Context()), "")
		c.Submit(imageTask("", `image = "cube.internal/web:1"`).Source)
		c.expect(c.download(c.source("web", image), image), "")
	})
}

func TestLostImageDoesNotKeepAServerFromLeaving(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newImageCluster(t, 2)
		c.expect(c.push("default", "1", archivetest.New(t, "app")), "")
		for _, s := range c.Servers {
			c.loseImages(s)
		}
		c.expect(c.Servers[1].API().Leave(t.Context()), "")
	})
}

// gossipBlocked is a host behind a firewall that blocks only gossip.
type gossipBlocked struct {
	host
	elsewhere *memnet.Host // has the same address, but on a network of its own
}

func (h gossipBlocked) Gossip(addr string) (memberlist.NodeAwareTransport, error) {
	return h.elsewhere.Transport(addr)
}

func TestLastCopyIsFoundWithoutGossip(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newImageCluster(t, 2)
		staying, leaving := c.Servers[0], c.Servers[1]
		c.expect(c.push("default", "1", archivetest.New(t, "app")), "")
		isolated := memnet.New(1)
		defer isolated.Close()
		c.expect(leaving.Stop(), "")
		leaving.cfg.Network = gossipBlocked{host{Host: c.Net.Host(leaving.IP)}, isolated.Host(leaving.IP)}
		leaving.Start()
		c.loseImages(staying)
		c.expect(leaving.API().Leave(t.Context()), "may have the last copy of image")
	})
}

func TestDeadServerWithLastCopyCanBeRemoved(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newImageCluster(t, 3)
		c.expect(c.push("default", "1", archivetest.New(t, "app")), "")
		c.loseImages(c.Servers[0])
		c.loseImages(c.Servers[1])
		dead := c.Servers[2]
		dead.Crash()
		time.Sleep(time.Minute) // virtual time, in which gossip reports the failure
		c.expect(c.Leader().API().RemovePeer(t.Context(), dead.ServerID(), api.ServerRemoval{}, api.WriteMeta{}), "")
	})
}
