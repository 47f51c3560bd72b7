//go:build integration && long

package e2e

import (
	"os"
	"strings"
	"testing"
)

// reportTask is a cron job for the Django example. It prints its image, and the orders in its app's database.
const reportTask = `
task "report" {
  type  = "batch"
  image = var.image
  args  = ["python", "manage.py", "shell", "-c",
    "from shop.models import Order; print('${var.image} has', *[o.name for o in Order.objects.all()], end='.\\n')"]
  env = {
    ALLOWED_HOSTS = var.domain
    DATABASE_URL  = "postgres://postgres:${secret("shop-db-password")}@db.shop.cube.internal/shop"
    REDIS_URL     = "redis://redis.shop.cube.internal"
    SECRET_KEY    = secret("shop-secret-key")
  }
  periodic { crons = ["30 2 1 6 *"] }
}
`

// TestRevertInEachEnvironment runs one file with Django and a cron job as production, staging and a preview.
func TestRevertInEachEnvironment(t *testing.T) {
	example, err := os.ReadFile(examplesDir + "django/shop.hcl")
	if err != nil {
		t.Fatal(err)
	}
	file := write(t, "shop.hcl", string(example)+reportTask)
	c := newTrio(t)
	c.does("namespace", "set", "review", "-previews", "1", "-preview-domain", "pr.localhost")
	for _, prefix := range []string{"", "staging:", "review:"} {
		c.setSecret(0, prefix+"shop-db-password", "same") // A wrong address must not fail on the password.
		c.setSecret(0, prefix+"shop-secret-key", "same")
	}
	hosts := map[string]string{"default": "shop.localhost", "staging": "staging.localhost",
		"review--a": "a-shop.pr.localhost"}
	run := func(namespace, app, db string) {
		c.does("run", "-timeout", "4m", "-namespace", namespace, "-var", "domain="+hosts[namespace],
			"-var", "image=cube/shop:"+app, "-var", "postgres_image=cube/postgres:"+db,
			"-var", "redis_image=cube/redis:1", file)
	}
	reports := func(namespace, app string) {
		t.Helper()
		c.does("task", "dispatch", namespace+":report")
		want := "cube/shop:" + app + " has of-" + namespace + "."
		if got := c.does("logs", namespace+":report"); !strings.HasSuffix(strings.TrimSpace(got), want) {
			t.Errorf("the cron job says %q, want %q", got, want)
		}
	}
	for namespace, host := range hosts {
		run(namespace, "1", "1")
		c.router.sh(t, "curl -fsS -m 30 --connect-to ::10.77.0.1:80 http://%s/orders -d name=of-%s", host, namespace)
	}
	run("default", "2", "2")
	for _, namespace := range []string{"staging", "review--a"} {
		run(namespace, "2", "1")
		t.Log(c.does("task", "revert", namespace+":shop"))
		reports(namespace, "1")
	}

	if _, said := c.cube("task", "revert", "shop"); !strings.Contains(said, "-accept-loss shop/downgrade") {
		t.Fatalf("the revert of an upgraded database said: %s", said)
	}
	reports("default", "2")
	t.Log(c.does("task", "revert", "-keep-databases", "shop"))
	reports("default", "1")
}
