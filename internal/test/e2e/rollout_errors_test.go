//go:build integration && long

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// flakyDjango takes a revision, and the share of requests that raise an exception. Its check always passes.
const flakyDjango = `task "shop" {
  image = "cube/shop:1"
  count = 3
  env   = { REVISION = "%d" }
  args = ["python", "-c", <<-EOT
    import random
    from django.conf import settings
    from django.core.servers.basehttp import run
    from django.core.wsgi import get_wsgi_application
    from django.http import HttpResponse
    from django.urls import path
    settings.configure(ROOT_URLCONF="__main__", ALLOWED_HOSTS=["*"], SECRET_KEY="key")
    urlpatterns = [
        path("healthz", lambda request: HttpResponse()),
        path("orders/<id>", lambda request, id: HttpResponse(1 / (random.random() >= %g))),
    ]
    run("0.0.0.0", 8000, get_wsgi_application(), threading=True)
  EOT
  ]
  port "http" { to = 8000 }
  route "shop.test" { tls = "off" }
  spread { attribute = "node.name" }
  check "up" {
    type = "http"
    path = "/healthz"
  }
  update {
    auto_revert  = true
    max_parallel = 2
  }
}`

func TestRolloutsUnderErrors(t *testing.T) {
	c, revision := newTrio(t), 0
	deploy := func(errors float64, wantCode int, want string) {
		t.Helper()
		revision++
		began := time.Now()
		code, out := c.cube("task", "run", write(t, "shop.hcl", fmt.Sprintf(flakyDjango, revision, errors)))
		if code != wantCode || !strings.Contains(out, want) {
			t.Fatalf("revision %d: exit code %d\n%s", revision, code, out)
		}
		t.Logf("revision %d with %g errors took %s", revision, errors, time.Since(began).Round(time.Second))
	}
	deploy(0.02, 0, "3 of 3")
	for _, p := range c.servers {
		c.router.daemon(t, "curl", "-s", "--rate", "4/s", "-H", "Host: shop.test",
			"http://"+p.host.ip+"/orders/[1-1000000]")
	}
	deploy(0.5, 2, "the new version of shop failed")
	c.comesToSay(generous, "deployment of version 3 succeeded", "task", "timeline", "shop")
	t.Log(c.does("task", "timeline", "shop"))
	for range 20 {
		deploy(0.02, 0, "3 of 3")
	}
	deploy(0.5, 2, "the new version of shop failed") // This also shows that the visitors were there all along.
}
