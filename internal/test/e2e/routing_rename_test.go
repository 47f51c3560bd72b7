//go:build integration && long

package e2e

import (
	"errors"
	"strings"
	"testing"
	"time"

	"cube/internal/test/waittest"
)

// TestRoutingAcrossRenames renames a task and its port under load, first in a version that never becomes healthy.
func TestRoutingAcrossRenames(t *testing.T) {
	t.Parallel()
	r := newRouting(t)
	w := workload{name: "shop", count: 2, update: "auto_revert = true"}
	renamed := func(w workload) string {
		task := strings.NewReplacer(`task "shop"`, `task "front"`, `port "http"`, `port "www"`,
			`port     = "http"`, "", `port = "http"`, "").Replace(w.String())
		return write(t, "shop.hcl", "job \"shop\" {\n"+task+"}\n")
	}
	r.says(0, "URL: http://shop.test", "task", "run", r.file(w))
	old := r.serving(w)
	bad := w
	bad.args = `"-health", "500"`
	bad.update += "\nhealthy_deadline = \"6s\""

	r.withoutLoss(r.outside(w, loadPath), func(*load) {
		r.says(2, "", "task", "run", renamed(bad))
		r.comesToSay(50*time.Second, "rolled back to version 1", "task", "history", w.name)
		if now := r.serving(w); !includes(now, old[0].ID) || !includes(now, old[1].ID) {
			t.Errorf("the failed deployment replaced instances: %s", names(now))
		}
		r.does("task", "run", renamed(w))
		r.serving(w)
	})

	waittest.Eventually(r.t, "the list shows the new names", 50*time.Second, func() error {
		list := strings.Join(strings.Fields(r.does("route")), " ") // Stopped jobs of other tests widen the columns.
		if !strings.Contains(list, "shop/front (www) 2/2 2/2") {
			return errors.New(list)
		}
		return nil
	})
	r.says(0, "10.77.0.2", "route", "http://SHOP.test/cart")
	r.says(1, "no route matches", "route", "typo.test")
	r.says(0, "80 (www)", "service")
	for _, name := range []string{"shop", "front", "shop/front", "front.shop.cube.internal"} {
		r.says(0, "shop/front[1]", "service", name)
	}
	r.says(1, "not found", "service", "shop/shop")
	r.says(0, "Edge nodes: ", "node", "status")
}
