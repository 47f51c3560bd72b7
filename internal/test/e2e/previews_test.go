//go:build integration && long

package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"cube/internal/test/waittest"
)

// TestPreviews runs the unchanged Django example in production and for two branches.
func TestPreviews(t *testing.T) {
	c := newTrio(t)
	c.does("namespace", "set", "review", "-previews", "2", "-preview-domain", "pr.localhost")
	for _, name := range []string{"shop-db-password", "shop-secret-key"} {
		c.setSecret(0, name, "real")
		c.setSecret(0, "review:"+name, "sample")
	}
	run := func(tag string, flags ...string) {
		t.Log(c.does(append([]string{"run", "-timeout", "4m", "-var", "image=cube/shop:" + tag, "-var",
			"postgres_image=cube/postgres:1", "-var", "redis_image=cube/redis:1", examplesDir + "django/shop.hcl"},
			flags...)...))
	}
	curl := func(host, rest string) string {
		return c.router.sh(t, "curl -fsS -m 30 --connect-to ::10.77.0.1:80 http://%s/orders %s", host, rest)
	}
	run("1")
	run("1", "-namespace", "review", "-preview", "a")
	run("1", "-namespace", "review", "-preview", "b")
	hosts := []string{"shop.localhost", "a-shop.pr.localhost", "b-shop.pr.localhost"}
	for i, host := range hosts {
		curl(host, fmt.Sprint("-d name=order", i))
	}
	run("2", "-namespace", "review", "-preview", "a")
	for i, host := range hosts {
		if got := curl(host, ""); strings.Count(got, "order") != 1 || !strings.Contains(got, fmt.Sprint("order", i)) {
			t.Errorf("%s has the orders %q", host, got)
		}
	}
	for host, open := range map[string]bool{"redis.shop.review--a.ns": true, "redis.shop.review--b.ns": false,
		"redis.shop": true, "redis.shop.default.ns": false} {
		_, out := c.cube("exec", "review--a:shop/web", "--", "timeout", "20", "redis-cli",
			"-h", host+".cube.internal", "ping")
		if strings.Contains(out, "PONG") != open {
			t.Errorf("%s answers %q", host, out)
		}
	}

	c.does("namespace", "delete", "review--a")
	c.does("namespace", "delete", "review--b")
	waittest.Eventually(t, "nothing is left of the previews", generous, func() error {
		left := c.does("route") + c.does("status") + c.does("volume", "list")
		for _, n := range c.servers {
			left += n.host.sh(t, "docker ps -a --format {{.Labels}}; find %s/client -maxdepth 3 || true", n.dir)
		}
		if strings.Contains(left, "review--") {
			return errors.New(left)
		}
		return nil
	})
	if got := curl(hosts[0], ""); !strings.Contains(got, "order0") {
		t.Errorf("production has the orders %q", got)
	}
}
