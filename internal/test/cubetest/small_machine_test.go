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
	"cube/client"
	"cube/internal/test/memnet"
)

// awaitProblems waits until the cluster's list of problems has a text, or until it no longer has it.
func (c *Cluster) awaitProblems(text string, want bool) {
	c.t.Helper()
	c.Eventually(fmt.Sprintf("listing %q is %v", text, want), 2*time.Minute, func(ctx context.Context) error {
		status, _, err := c.Up().ClusterStatus(ctx, api.Query{})
		if err == nil && strings.Contains(fmt.Sprint(status.Problems), text) != want {
			return fmt.Errorf("the problems are %+v", status.Problems)
		}
		return err
	})
}

// newSmallMachine starts one agent that is both a server and a client.
func newSmallMachine(t *testing.T, customize func(*client.Config)) (*Cluster, *Agent) {
	c := newCluster(t)
	a := c.agent(t.TempDir(), "m1", "10.0.0.1")
	c.enableServer(a, 1)
	a.enableClient()
	usual := a.cfg.Client.Customize
	a.cfg.Client.Customize = func(cfg *client.Config) {
		usual(cfg)
		customize(cfg)
	}
	c.Servers = []*Agent{a}
	c.Clients = []*Agent{a}
	c.start()
	c.NodesReady(1, time.Minute)
	return c, a
}

func TestLowDiskNamesBuildCache(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c, a := newSmallMachine(t, func(*client.Config) {})
		a.Disk.BuildCache.Store(1 << 30)
		a.Disk.Fill(92)
		c.awaitProblems("The most space goes to images", true)
		c.awaitProblems("build cache", false)

		a.Disk.BuildCache.Store(60 << 30)
		a.Disk.Fill(95)
		c.awaitProblems("The most space goes to Docker's build cache (60 GiB)", true)
		c.awaitProblems("Run 'docker builder prune'", true)
	})
}

func TestOldResticIsAProblemUntilItIsReplaced(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	install := func(version string) {
		if err := os.WriteFile(filepath.Join(dir, "restic"), []byte("restic "+version), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	install("0.9.6")
	memnet.Bubble(t, func(t *testing.T) {
		c, _ := newSmallMachine(t, func(cfg *client.Config) {
			cfg.ResticVersion = func(program string) (string, error) {
				output, err := os.ReadFile(program)
				return string(output), err
			}
		})
		c.awaitProblems("has restic 0.9.6, but backups of volumes need 0.14.0", true)
		install("0.18.1")
		c.awaitProblems("restic", false)
	})
}
