//go:build integration && long

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"

	"cube/internal/test/hello/helloimage"
)

const scalingTasks = `
job "shop" {
  task "api" {
    image = %[1]q
    port "http" { to = 8080 }
    route "api.test" { tls = "off" }
    update { min_healthy_time = "0s" }
    scale {
      min      = 1
      max      = 5
      requests = 4
    }
  }

  task "cache" {
    image = %[1]q
    args  = ["-listen", "none", "-memory", "48"]
    resources { memory = 96 }
    update { min_healthy_time = "0s" }
    scale {
      min    = 1
      max    = 2
      memory = "30%%"
    }
  }
}`

// TestScaleOnRealUsage checks that the measurements of a real edge and a real engine reach the autoscaler. The rules
// for scaling are tested in virtual time; see cubetest.
func TestScaleOnRealUsage(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.190.1", "-edge", "-config",
		write(t, "edge.hcl", "edge {\nhttp_port = 18190\nhttps_port = 18191\n}"))
	t.Cleanup(func() { // The edge process outlives the agent.
		f.servers[0].end(t, syscall.SIGTERM)
		stop := exec.Command(binary, "edge", "stop", "-data-dir", f.servers[0].dir)
		if out, err := stop.CombinedOutput(); err != nil {
			t.Errorf("cube edge stop: %v: %s", err, out)
		}
	})
	f.does("task", "run", write(t, "shop.hcl", fmt.Sprintf(scalingTasks, helloimage.Tag)))
	docker(t, "kill", "--signal=USR1", docker(t, "ps", "-q", "--filter=label=cube.cluster="+f.id,
		"--filter=label=cube.task=cache")[:12])

	ctx, cancel := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer cancel()
	for range 7 {
		callers.Go(func() { keepOneRequestInFlight(ctx, t, "http://127.0.190.1:18190/work?delay=2s", "api.test") })
	}
	f.comesToSay(10*time.Minute, "scaled api from 1 to 2", "task", "timeline", "shop")
	f.comesToSay(10*time.Minute, "scaled cache from 1 to 2", "task", "timeline", "shop")
	f.agree("shop", 4, generous)
}

func keepOneRequestInFlight(ctx context.Context, t *testing.T, url, host string) {
	for ctx.Err() == nil {
		r, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil) // The arguments are valid.
		r.Host, r.Close = host, true
		response, err := http.DefaultClient.Do(r)
		if err == nil {
			_, err = io.Copy(io.Discard, response.Body)
			response.Body.Close()
			if response.StatusCode != http.StatusOK {
				err = fmt.Errorf("got status %s", response.Status)
			}
		}
		if err != nil && ctx.Err() == nil {
			t.Errorf("GET %s: %v", url, err)
			return
		}
	}
}
