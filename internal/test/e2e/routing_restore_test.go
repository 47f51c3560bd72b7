//go:build integration && long

package e2e

import (
	"net/http"
	"path/filepath"
	"testing"
	"time"
)

// TestRoutingAfterRestore checks that the edges accept a state that is older than their tables.
func TestRoutingAfterRestore(t *testing.T) {
	t.Parallel()
	r := newRouting(t)
	w, later := workload{name: "web", count: 2}, workload{name: "later"}
	r.deploy(w)
	caller := r.deploy(workload{name: "caller", task: on("n3")})[0]
	snapshot := filepath.Join(t.TempDir(), "cube.snap")
	r.does("operator", "backup", "save", snapshot)
	r.replace(&w)
	r.deploy(later)
	r.responds(http.StatusOK, 20*time.Second, r.calling(caller, w.name), r.calling(caller, later.name))

	r.rebuildFrom(snapshot)
	r.responds(http.StatusNotFound, 50*time.Second, r.outside(later, "/work?")...)
	r.awaitUnknown(caller, later.name)
	instances := r.serving(w)
	answers := r.withoutLoss(append(r.outside(w, loadPath), r.calling(caller, w.name)), func(l *load) { l.next(100) })
	if stray := those(answers, func(a *answer) bool { return !includes(instances, a.Instance) }); len(stray) > 0 {
		t.Errorf("the restored state doesn't know this instance: %s", stray[0])
	}
}
