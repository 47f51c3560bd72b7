//go:build integration

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// TestRestoreSingleMachine rebuilds a cluster whose only machine was both server and client. The new machine's client
// joins the empty cluster first, and must end up running the restored job.
func TestRestoreSingleMachine(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.189.1")
	store := directoryStore(t.TempDir())
	f.applySettings(store)
	f.does("task", "run", write(t, "web.hcl", fmt.Sprintf(strings.Replace(survivorTask, "18101", "18189", 1),
		helloimage.Tag)))
	container := f.agree("web", 1, generous)[0]
	key := write(t, "key", f.does("operator", "recovery-key"))
	f.does("operator", "backup", "now")

	f.servers[0].reinstall(t)
	docker(t, "rm", "-f", container.ID)
	waittest.Eventually(f.t, "the new node is ready", generous, func() error { return f.nodesReady(1) })
	f.says(0, "Restored backup", "operator", "backup", "restore", "-yes", "-recovery-key", key,
		"-settings", write(t, "store.hcl", store), "latest")
	f.agentLogs(f.servers[0], "joining the restored cluster")
	waittest.Eventually(f.t, "the job runs on the new node", 5*time.Minute, func() error {
		if running := f.running(); len(running) != 1 {
			return fmt.Errorf("running containers: %v", running)
		}
		return nil
	})
	f.agree("web", 1, generous)
	if out := f.does("node", "status"); strings.Contains(out, "Refused") {
		t.Errorf("the client is still listed as refused:\n%s", out)
	}
}
