//go:build integration

package e2e

import (
	"fmt"
	"net/http"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"cube/internal/hello/helloimage"
)

// TestAdviceOnMissingEdge follows the advice that a route gets in a cluster without an edge.
func TestAdviceOnMissingEdge(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	const advice = "restart a client's agent with -edge"
	f := newAlone(t, "127.0.0.1")
	f.says(0, advice, "task", "run", write(t, "web.hcl", fmt.Sprintf(`
task "web" {
  image = %q
  port "http" { to = 8080 }
  route "web.localhost" {}
}
`, helloimage.Tag)))

	agent := f.servers[0]
	agent.end(t, syscall.SIGTERM)
	agent.args = append(agent.args, "-edge")
	agent.start(t)
	t.Cleanup(func() { // The edge process outlives the agent.
		agent.end(t, syscall.SIGTERM)
		if out, err := exec.Command(binary, "edge", "stop", "-data-dir", agent.dir).CombinedOutput(); err != nil {
			t.Errorf("cube edge stop: %v: %s", err, out)
		}
	})
	f.eventually("the edge serves the route", time.Minute, func() error {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1/", nil)
		if err != nil {
			return err
		}
		request.Host = "web.localhost"
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("got %s", response.Status)
		}
		return nil
	})
}
